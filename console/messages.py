"""Messages to the page: a view, and the data that the timeline needs."""

import asyncio
import time
from collections.abc import AsyncIterator, Mapping
from typing import Any, Final

from .errors import EXPECTED, error_json
from .json_text import as_json
from .screen import Screen
from .view_context import Moment, ViewContext
from .visitor import Visitor

MIN_INTERVAL_SECONDS: Final = 0.25
"""Changes within this interval are batched into one message."""
MAX_INTERVAL_SECONDS: Final = 5.0
"""A view is rebuilt at least this often, because parts of it depend on the time."""
MAX_CPU_SHARE: Final = 0.2
"""The share of CPU time that one page may use. An expensive view is rebuilt less often."""
NOTES_SECONDS: Final = 30.0
"""The interval at which the notes are sent. In between, the page extends them itself."""
STREAM_SECONDS: Final = 60.0

CACHED_FIELDS: Final = frozenset({"view", "clock"})
"""The fields that the page keeps until a message replaces them."""


async def message(
    context: ViewContext, screen: Screen, thing: str, *, with_notes: bool = True
) -> dict[str, Any]:
    """Build a message with a view, and with the error if the view is missing or out of date."""
    fields: dict[str, Any] = {"now": round(time.time() * 1000)}
    error: Exception | None = None
    try:
        fields["view"] = await screen.view(context, thing)
    except EXPECTED as raised:
        error = raised
    error = error or next(filter(None, (source.error for source in context.needed)), None)
    if error is not None:
        described = error_json(error, is_read=True, is_leaderless=context.notes.is_leaderless)
        fields["trouble"] = described
        if described["kind"] in ("denied", "login"):
            fields["view"] = None  # Otherwise the page would keep showing the previous view.
        elif since := context.stale_since:
            fields["since"] = round(since * 1000)
    present = await context.present_if_known()
    if present is not None and (keys := screen.keys):
        fields["partly"] = not keys.is_within(present.readable)
    if present is not None and (latest := context.notes.latest):
        fields["clock"] = {"first": present.first_revision, "revision": latest.revision}
        if with_notes:
            fields["notes"] = [
                (each.revision, round(each.seconds * 1000), int(each.is_after_gap))
                for each in context.notes.shown()
            ]
    return fields


async def messages(
    visitor: Visitor, screen: Screen, thing: str, options: Mapping[str, str]
) -> AsyncIterator[str]:
    """Yield a message now and after each change, omitting cached fields that are unchanged.

    The last message tells the page to reconnect, so that a host application's sign-on checks the
    user again.
    """
    deadline = time.monotonic() + STREAM_SECONDS
    cached: dict[str, str] = {}
    notes_sent_at = float("-inf")
    while time.monotonic() < deadline:
        context, started = visitor.context(Moment(), options), time.thread_time()
        with_notes = time.monotonic() - notes_sent_at >= NOTES_SECONDS
        fields = await message(context, screen, thing, with_notes=with_notes)
        if "notes" in fields:
            notes_sent_at = time.monotonic()
        encoded = {name: as_json(value) for name, value in fields.items()}
        changed = {name: text for name, text in encoded.items() if cached.get(name) != text}
        delay = (time.thread_time() - started) / MAX_CPU_SHARE
        yield "{" + ",".join(f'"{name}":{text}' for name, text in changed.items()) + "}"
        cached |= {name: text for name, text in changed.items() if name in CACHED_FIELDS}
        await asyncio.sleep(min(max(delay, MIN_INTERVAL_SECONDS), MAX_INTERVAL_SECONDS))
        await context.changed(MAX_INTERVAL_SECONDS)
    yield as_json({"again": True})
