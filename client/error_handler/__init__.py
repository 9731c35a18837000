"""The error handler: classifies a failed attempt, then decides to retry, fail over or raise."""

from .classification import Cause
from .decision import ROUND_ROBIN_TABLE, ErrorTable, Idempotency, Kind, RetryDecision, Row, Verdict

__all__ = [
    "ROUND_ROBIN_TABLE",
    "Cause",
    "ErrorTable",
    "Idempotency",
    "Kind",
    "RetryDecision",
    "Row",
    "Verdict",
]
