"""Support for the dialogs that preview their result while the user fills them in."""

import asyncio
import threading
from collections.abc import Awaitable, Callable, Mapping
from functools import wraps
from typing import Any, Final, TypeAlias

from ...screen import ActionRejected
from ...sentences import Sentence, say

Result: TypeAlias = Awaitable[Mapping[str, Any]]

MAX_WORKERS: Final = 3
"""The number of files processed at once. The largest YAML file takes about 200 MB to parse."""
_workers: Final = threading.BoundedSemaphore(MAX_WORKERS)


class FieldRejected(ActionRejected):
    """A rejection that the user can fix in one field of the dialog."""

    def __init__(self, field: str, why: Sentence) -> None:
        super().__init__(why)
        self.field = field


def reporting_problems[**P](preview: Callable[P, Result]) -> Callable[P, Result]:
    """Return a preview's rejection as its result, because unfinished input is not a failure."""

    @wraps(preview)
    async def report(*arguments: P.args, **options: P.kwargs) -> Mapping[str, Any]:
        try:
            return await preview(*arguments, **options)
        except ActionRejected as rejection:
            field = rejection.field if isinstance(rejection, FieldRejected) else ""
            return {"problem": rejection.why, "field": field}

    return report


async def in_worker[**P, T](work: Callable[P, T], *arguments: P.args, **options: P.kwargs) -> T:
    """Run CPU-bound work in a thread. Raises ActionRejected if all workers are busy."""

    def run() -> T:
        # The thread holds the slot, because it keeps running if the request is canceled.
        if not _workers.acquire(blocking=False):
            raise ActionRejected(say("manage.busy"))
        try:
            return work(*arguments, **options)
        finally:
            _workers.release()

    return await asyncio.to_thread(run)
