"""Previews for a key or value that the user is still typing."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from ....client.errors import PermissionDenied
from ...comparison import GAP, Line, compare
from ...fields import Fields
from ...key_range import KeyRange
from ...names import key_of, name_of
from ...reader import Reader
from ...screen import View
from ...sources.queues import lock_name, parse_claim_key
from ...syntax import language_of
from ...view_context import ViewContext
from .ownership import Owner, owner_of

MAX_LINES: Final = 200
"""The most lines of a draft's diff that are shown."""
MAX_SIBLINGS: Final = 5
"""The most keys next to a new key that are checked for a lock's claim."""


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

    If the key would block a held lock, ``lock`` is that lock's name.

    The text after the prefix is literal, because users do not expect to escape backslashes.
    """
    prefix, typed = fields.text("folder"), fields.text("typed")
    kept = prefix if typed.startswith(prefix) else ""
    key = key_of(kept + typed.removeprefix(kept).replace("\\", "\\\\"))
    found = {"name": name_of(key), "exists": await context.etcd.count(key) > 0}
    lock = await _lock_above(context.etcd, key)
    return {**found, "lock": lock} if lock else found


async def _lock_above(etcd: Reader, key: bytes) -> str:
    """Return the name of the key's parent prefix if its first keys show it to be a held lock."""
    prefix = key[: key.rfind(b"/") + 1]
    if not prefix:
        return ""
    keys = KeyRange.prefix(prefix)
    with suppress(PermissionDenied):
        for listed in await etcd.range(keys.start, keys.end, limit=MAX_SIBLINGS, keys_only=True):
            name = parse_claim_key(listed.key)
            kv = await etcd.get(listed.key) if name and name.prefix == prefix else None
            if kv and owner_of(kv.key, kv.value, kv.lease) == Owner("claim"):
                return lock_name(prefix)
    return ""
