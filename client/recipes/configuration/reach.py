"""The number of instances that a canary selects."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Reach:
    """The running instances that a canary selects. ``str()`` gives "selects 2 of 5 instances".

    It covers every instance that reads the canary's application and environment, also through
    ``default`` or ``inherits=``, and that reports its status.

    Args:
        selected: The number of instances that get the canary's release. An instance that a later
            canary includes gets that one instead.
        total: The number of instances that read these settings.
        unknown: Why the true numbers may be higher, or an empty string if they are exact.
        selects_none: Whether instances are known to be running, and none of those is selected.
        rejected_by: The names of the selected instances that have rejected the release.
        first_error: The error that the first of those reports.
    """

    selected: int
    total: int
    unknown: str = ""
    selects_none: bool = False
    rejected_by: tuple[str, ...] = ()
    first_error: str = ""

    def __str__(self) -> str:
        share = f"{self.selected} of {self.total}"
        if self.unknown:
            return f"selects an unknown number of instances ({share} known; {self.unknown})"
        return f"selects {share} instances"
