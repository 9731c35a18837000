"""What the page is sent: a view, and what the line of time needs."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Mapping
from typing import Any, Final

from .errors import EXPECTED, error_json, error_kind
from .json_text import as_json
from .screen import Screen
from .view_context import Moment, ViewContext
from .visitor import Visitor

PAUSE_SECONDS: Final = 0.25
"""Changes within this time are sent together."""
SHARE: Final = 0.2
"""How much of the processor a page may take: after a view of very many keys it waits longer."""
LONGEST_SECONDS: Final = 5.0
"""After so long a view is made again in any case: some of it depends on the time."""
NOTES_SECONDS: Final = 30.0
"""How often the notes are sent; between them the page makes its own."""
STREAM_SECONDS: Final = 60.0

KEPT: Final = frozenset({"view", "clock"})
"""What the page keeps until it gets another one."""


async def message(
    context: ViewContext, screen: Screen, thing: str, *, with_notes: bool = True
) -> dict[str, Any]:
    """Return a message: a view, or why there is none or only an old one."""
    told: dict[str, Any] = {"now": round(time.time() * 1000)}
    trouble: Exception | None = None
    try:
        told["view"] = await screen.view(context, thing)
    except EXPECTED as error:
        trouble = error
    trouble = trouble or next(filter(None, (source.trouble for source in context.needed)), None)
    if trouble is not None:
        told["trouble"] = error_json(trouble)
        if error_kind(trouble) in ("denied", "login"):
            told["view"] = None  # the page keeps the last one otherwise
        elif since := context.stale_since:
            told["since"] = round(since * 1000)
    present = await context.present_if_known()
    if present is not None and (keys := screen.keys):
        told["partly"] = not keys.is_within(present.readable)
    if present is not None and (latest := context.notes.latest):
        told["clock"] = {"first": present.first_revision, "revision": latest.revision}
        if with_notes:
            told["notes"] = [
                (each.revision, round(each.seconds * 1000), int(each.is_after_gap))
                for each in context.notes.shown()
            ]
    return told


async def messages(
    visitor: Visitor, screen: Screen, thing: str, options: Mapping[str, str]
) -> AsyncIterator[str]:
    """Yield a message now, and after each change; what is the same as before is left out.

    The last one has the page ask again: so a program's sign-on decides anew whether it may.
    """
    end = time.monotonic() + STREAM_SECONDS
    kept: dict[str, str] = {}
    notes_told = float("-inf")
    while time.monotonic() < end:
        context, began = visitor.context(Moment(), options), time.thread_time()
        is_due = time.monotonic() - notes_told >= NOTES_SECONDS
        told = await message(context, screen, thing, with_notes=is_due)
        if "notes" in told:
            notes_told = time.monotonic()
        parts = {name: as_json(part) for name, part in told.items()}
        new = {name: part for name, part in parts.items() if kept.get(name) != part}
        pause = min(max((time.thread_time() - began) / SHARE, PAUSE_SECONDS), LONGEST_SECONDS)
        yield "{" + ",".join(f'"{name}":{part}' for name, part in new.items()) + "}"
        kept |= {name: part for name, part in new.items() if name in KEPT}
        await asyncio.sleep(pause)
        await context.changed(LONGEST_SECONDS)
    yield as_json({"again": True})
