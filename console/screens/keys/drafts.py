"""Previews for a key or value that the user is still typing."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final

from ...comparison import GAP, Line, compare
from ...fields import Fields
from ...names import key_of, name_of
from ...screen import View
from ...syntax import language_of
from ...view_context import ViewContext

MAX_LINES: Final = 200
"""The most lines of a draft's diff that are shown."""


async def difference(context: ViewContext, fields: Fields) -> Sequence[Line]:
    """Return the lines that differ between ``before`` and ``after``, then a gap if truncated."""
    lines = await asyncio.to_thread(compare, fields.text("before"), fields.text("after"))
    changed = [(sign, line) for sign, line in lines if sign != " "]
    return changed if len(changed) <= MAX_LINES else [*changed[:MAX_LINES], (" ", GAP)]


async def language(context: ViewContext, fields: Fields) -> View:
    """Return the language of a draft for the key ``name``.

    The text ``before`` takes precedence, because a mistake can make ``after`` unrecognizable.
    """
    name = fields.text("name")
    found = await asyncio.to_thread(language_of, name, fields.text("before"))
    if found == "text":
        found = await asyncio.to_thread(language_of, name, fields.text("after"))
    return {"language": found}


async def new_name(context: ViewContext, fields: Fields) -> View:
    """Return the name of a key ``typed`` under the prefix ``folder``, and whether the key exists.

    The text after the prefix is literal, because users do not expect to escape backslashes.
    """
    prefix, typed = fields.text("folder"), fields.text("typed")
    kept = prefix if typed.startswith(prefix) else ""
    key = key_of(kept + typed.removeprefix(kept).replace("\\", "\\\\"))
    return {"name": name_of(key), "exists": await context.etcd.count(key) > 0}
