"""Workloads for the client's further features, each next to the check of its guarantees.

A workload runs in rounds and takes notes, which its check compares with the ledger. A note from a
round that spans a restore is not checked.

Workloads also run on the blocking client. They therefore use only the public API and plain
callbacks or those of functions.py, and allow for time to pass between a call's return and its note.
"""

from . import alarms, claims, contention, coordination, discovery, leaders, losses, reads
from .rounds import CHECKS, FEATURES

__all__ = [
    "CHECKS",
    "FEATURES",
    "alarms",
    "claims",
    "contention",
    "coordination",
    "discovery",
    "leaders",
    "losses",
    "reads",
]
