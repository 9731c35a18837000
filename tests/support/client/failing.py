"""Wait for a client's connection attempts to fail."""

from typing import Any

from tests.support.waiting import eventually


def wait_for_reason(client: Any, text: str = "") -> None:
    """Wait until every endpoint of an opened client has failed for a reason that contains ``text``.

    On a busy machine, a call with a short timeout may end before the first connection attempt does.
    Its error then has no reason to report.
    """

    def has_failed() -> bool:
        reasons = [view.reason.lower() for view in client.endpoints.values()]
        return bool(reasons) and all(reason and text in reason for reason in reasons)

    eventually(has_failed, message=lambda: client.endpoints)
