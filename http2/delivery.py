"""The delivery state of a failed request."""

from enum import Enum


class Delivery(Enum):
    """The provable progress of a request (RFC 9113, 6.8 and 8.7)."""

    NOT_SENT = "not sent"
    """No part of the request was written to the connection."""
    NOT_PROCESSED = "not processed"
    """The server reported that it did not process the request."""
    UNKNOWN = "unknown"
    """The request may have been processed."""
    ANSWERED = "answered"
    """The server responded with an error."""
