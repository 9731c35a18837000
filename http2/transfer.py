"""The progress of a message that takes a while to transfer."""


class Transfer:
    """One message's progress. Times are in seconds on the connection's clock."""

    def __init__(self, total_bytes: int, now: float) -> None:
        self.total_bytes = self.missing_bytes = total_bytes
        self.started_at = self.advanced_at = now

    def advance(self, size: int, now: float) -> None:
        """Record that more bytes have arrived."""
        self.missing_bytes, self.advanced_at = max(self.missing_bytes - size, 0), now

    def ends_before(self, deadline: float) -> bool:
        """Return whether the rate so far is enough to finish in time."""
        needed = self.missing_bytes * (self.advanced_at - self.started_at)
        done = self.total_bytes - self.missing_bytes
        return not done or self.advanced_at + needed / done < deadline
