"""The error handler: classifies a failed attempt, then decides to retry, fail over or raise."""

from .classification import Cause
from .decision import ROUND_ROBIN_TABLE, ErrorTable, Idempotency, RetryDecision, Row

__all__ = [
    "ROUND_ROBIN_TABLE",
    "Cause",
    "ErrorTable",
    "Idempotency",
    "RetryDecision",
    "Row",
]
