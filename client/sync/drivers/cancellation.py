"""The blocking counterpart of aio/drivers/cancellation.py."""


class Cancellation:
    """Observer of the cancellation of one ``with`` block."""

    def is_shutdown(self, error: BaseException) -> bool:
        """Return False, because threads cannot be canceled."""
        return False
