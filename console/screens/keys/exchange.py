"""A folder as a JSON file, and such a file as keys again.

One key a line, so that files can be compared::

    {"folder": "shop/", "revision": 5117000, "keys": [
    {"key": "shop/currency", "value": "EUR"},
    {"key": {"base64": "c2hvcC//"}, "value": {"base64": "AAE="}}
    ]}

What is no text is Base64. Keys with a lease are left out: without their program they mean nothing.
"""

from __future__ import annotations

import json
import re
from base64 import b64decode, b64encode
from collections import Counter
from collections.abc import AsyncIterator, Mapping
from typing import Any, Final, TypeAlias

from starlette.responses import Response, StreamingResponse

from ...fields import Fields
from ...guarded import Write, write
from ...key_range import KeyRange
from ...names import key_of, name_of
from ...reader import Reader
from ...reading import each_at, pages
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...values import is_kubernetes, short, text_in
from ...view_context import ViewContext
from .actions import own
from .outcome import Outcome, about, undo_of

MAX_ROWS: Final = 200
_NO_FILE_NAME: Final = re.compile(r"[^A-Za-z0-9._-]+")

Text: TypeAlias = str | Mapping[str, str]


async def export(context: ViewContext, thing: str) -> Response:
    """Return a folder as a file, as of one revision, however large it is."""
    keys = KeyRange.prefix(key_of(thing))
    first = await context.etcd.range(keys.start, keys.end, limit=1, revision=context.revision)
    lines = _lines(context.etcd, keys, thing, context.revision or first.revision)
    name = _NO_FILE_NAME.sub("-", thing).strip("-.") or "keys"
    headers = {"content-disposition": f'attachment; filename="{name}.json"'}
    return StreamingResponse(lines, headers=headers, media_type="application/json")


async def _lines(etcd: Reader, keys: KeyRange, folder: str, revision: int) -> AsyncIterator[str]:
    yield f'{{"folder": {json.dumps(folder)}, "revision": {revision}, "keys": ['
    separator = "\n"
    async for page in pages(etcd, keys, revision=revision):
        entries = (
            {"key": _written(kv.key), "value": _written(kv.value)} for kv in page if not kv.lease
        )
        if lines := ",\n".join(json.dumps(each, ensure_ascii=False) for each in entries):
            yield separator + lines
            separator = ",\n"
    yield "\n]}\n"


def _written(value: bytes) -> Text:
    text = text_in(value)
    return {"base64": b64encode(value).decode()} if text is None else text


def keys_in(file: str) -> dict[bytes, bytes]:
    """Return the keys and values of a file, in UTF-8, UTF-16 or UTF-32.

    ``file``: as Base64. Raises CannotDo if it is no such file, or has keys of Kubernetes.
    """
    found: dict[bytes, bytes] = {}
    for number, entry in enumerate(_entries(file), 1):
        try:
            key, value = _meant(entry["key"]), _meant(entry["value"])
        except (ValueError, LookupError, TypeError):
            raise ActionRejected(say("keys.file-entry", number)) from None
        if is_kubernetes(key, value):
            raise ActionRejected(say("keys.kubernetes", name_of(key)))
        if found.setdefault(key, value) != value:
            raise ActionRejected(say("keys.file-twice", name_of(key)))
    return found


def _entries(file: str) -> list[Any]:
    try:
        entries = json.loads(b64decode(file))["keys"]
    except UnicodeDecodeError:
        raise ActionRejected(say("keys.file-encoding")) from None
    except json.JSONDecodeError as error:
        raise ActionRejected(say("keys.file-json", error.lineno, error.colno)) from None
    except (ValueError, LookupError, TypeError, RecursionError):
        entries = None
    if not isinstance(entries, list):
        raise ActionRejected(say("keys.no-export"))
    return entries


def _meant(written: Any) -> bytes:
    if isinstance(written, str):
        return written.encode()
    return b64decode(written["base64"], validate=True)


async def preview_import(context: ViewContext, fields: Fields) -> Mapping[str, Any]:
    """Say what a ``file`` would change."""
    wanted = keys_in(fields.text("file"))
    known = await _revision(context.etcd, wanted)
    counts: Counter[str] = Counter(new=0, changed=0, same=0)
    rows: list[tuple[str, str | None, str]] = []
    async for key, now in each_at(context.etcd, dict.fromkeys(wanted, 0)):
        kind = "new" if now is None else "same" if now.value == wanted[key] else "changed"
        counts[kind] += 1
        if kind != "same" and len(rows) < MAX_ROWS:
            rows.append((name_of(key), short(now.value) if now else None, short(wanted[key])))
    return {**counts, "rows": rows, "known": known}


async def import_(writer: Writer, fields: Fields) -> ActionResult:
    """Write the keys of a ``file``, unless they have changed since the revision ``known``."""
    wanted, known = keys_in(fields.text("file")), fields.number("known")
    reader = writer.context.etcd
    seen = await _revision(reader, wanted)
    writes = []
    async for key, now in each_at(reader, dict.fromkeys(wanted, 0)):
        if now is None or now.value != wanted[key]:
            revision = min(own(now).mod_revision, known) if now else 0
            writes.append(Write(key, wanted[key], revision))
    written = await write(writer.etcd, writes)
    keys = [each.key for each in writes]
    undo = undo_of(keys, written, seen)
    return Outcome.of(written, seen, fields).done("keys.did-import", about(keys), undo)


async def _revision(etcd: Reader, keys: Mapping[bytes, bytes]) -> int:
    """Return the present revision. Only some keys may be readable, so one of these is asked for."""
    if not keys:
        raise ActionRejected(say("keys.no-export"))
    return (await etcd.range(next(iter(keys)), keys_only=True)).revision
