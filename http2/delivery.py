"""What is known about a request that did not succeed."""

from __future__ import annotations

from enum import Enum


class Delivery(Enum):
    """How far a request got, as far as that can be proved (RFC 9113, 6.8 and 8.7)."""

    NOT_SENT = "not sent"
    """Nothing of it was written to the connection."""
    NOT_PROCESSED = "not processed"
    """The server says that it has not processed it."""
    UNKNOWN = "unknown"
    """It may have been processed."""
    ANSWERED = "answered"
    """The server has answered, with an error."""
