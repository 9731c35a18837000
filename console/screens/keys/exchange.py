"""Export of a prefix as a JSON file, and import of such a file.

The file has one key per line, so that it is easy to diff. Binary data is Base64::

    {"folder": "shop/", "revision": 5117000, "keys": [
    {"key": "shop/currency", "value": "EUR"},
    {"key": {"base64": "c2hvcC//"}, "value": {"base64": "AAE="}}
    ], "leased": [
    {"key": "shop/sale", "value": "on", "lease": "694d77aa9e38260f", "ttl": 3600}
    ]}

Leased keys have their own list, which earlier releases ignore instead of importing the keys as
permanent. If the user leaves them out, the file has their number in ``leased_omitted``.
"""

import asyncio
import json
import re
from base64 import b64decode, b64encode
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

from starlette.responses import Response, StreamingResponse

from ....base.text.nesting import parse_json
from ....base.text.text_files import UndecodableText, decode_text
from ....client.arguments import INT64_MAX, INT64_MIN, whole_number
from ....client.operations.lease import MAX_TTL_SECONDS
from ....client.results import KeyValue
from ...fields import Fields
from ...key_range import KeyRange
from ...leases import lease_name
from ...names import key_of, name_of
from ...reader import Reader
from ...reading import each_at, pages
from ...screen import ActionRejected
from ...sentences import say
from ...values import is_kubernetes, masked_short, text_in
from ...view_context import ViewContext
from ..settings.redaction import key_masker
from .plan import Change, Plan
from .review import MAX_BYTES, MAX_KEYS
from .ttl import LeaseCache

MAX_ROWS: Final = 200
"""The most changes that an import preview lists."""
_UNSAFE_IN_FILE_NAME: Final = re.compile(r"[^A-Za-z0-9._-]+")

Text: TypeAlias = str | Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Entry:
    """The state of one key in an export file."""

    value: bytes
    lease: int = 0
    ttl_seconds: int = 0
    """The TTL that the lease was granted with, or 0 if it is unknown."""


@dataclass(frozen=True, slots=True)
class ExportFile:
    """The contents of an export file."""

    entries: Mapping[bytes, Entry]
    leased_omitted: int


async def export_summary(context: ViewContext, thing: str) -> Mapping[str, int]:
    """Count the leased keys under a prefix, up to the bounds of a review."""
    keys = KeyRange.prefix(key_of(thing))
    count = checked = leased = size = 0
    # A keys-only read does not return leases in every etcd version.
    async for page in pages(context.etcd, keys, revision=context.revision, limit=MAX_KEYS):
        count, checked = count or page.count, checked + len(page)
        leased += sum(bool(kv.lease) for kv in page)
        size += sum(len(kv.value) for kv in page)
        if size >= MAX_BYTES:
            break
    return {"count": count, "checked": checked, "leased": leased}


async def export(context: ViewContext, thing: str) -> Response:
    """Stream a prefix of any size at one revision. The option ``leased=1`` includes leased keys."""
    keys = KeyRange.prefix(key_of(thing))
    first = await context.etcd.range(keys.start, keys.end, limit=1, revision=context.revision)
    with_leased = context.options.get("leased") == "1"
    chunks = _chunks(
        context.etcd, thing, context.revision or first.revision, with_leased=with_leased
    )
    name = _UNSAFE_IN_FILE_NAME.sub("-", thing).strip("-.") or "keys"
    headers = {"content-disposition": f'attachment; filename="{name}.json"'}
    return StreamingResponse(chunks, headers=headers, media_type="application/json")


async def _chunks(
    etcd: Reader, prefix: str, revision: int, *, with_leased: bool
) -> AsyncIterator[str]:
    keys, leases = KeyRange.prefix(key_of(prefix)), LeaseCache(etcd)
    counts: Counter[bool] = Counter()

    async def lines(*, leased: bool) -> AsyncIterator[str]:
        separator = "\n"
        async for page in pages(etcd, keys, revision=revision):
            counts.update(bool(kv.lease) for kv in page)
            if found := [await _line(kv, leases) for kv in page if bool(kv.lease) == leased]:
                yield separator + ",\n".join(found)
                separator = ",\n"

    yield f'{{"folder": {json.dumps(prefix)}, "revision": {revision}, "keys": ['
    async for chunk in lines(leased=False):
        yield chunk
    if not counts[True]:
        yield "\n]}\n"
    elif not with_leased:
        yield f'\n], "leased_omitted": {counts[True]}}}\n'
    else:
        yield '\n], "leased": ['
        async for chunk in lines(leased=True):
            yield chunk
        yield "\n]}\n"


async def _line(kv: KeyValue, leases: LeaseCache) -> str:
    entry: dict[str, Text | int] = {"key": _encode(kv.key), "value": _encode(kv.value)}
    if kv.lease:
        entry["lease"] = lease_name(kv.lease)
        if lease := await leases.get(kv.lease):
            entry["ttl"] = lease.granted_ttl
    return json.dumps(entry, ensure_ascii=False)


def _encode(data: bytes) -> Text:
    text = text_in(data)
    return {"base64": b64encode(data).decode()} if text is None else text


def _decode(encoded: Any) -> bytes:
    if isinstance(encoded, str):
        return encoded.encode()
    return b64decode(encoded["base64"], validate=True)


def parse_file(file: str) -> ExportFile:
    """Parse a Base64-encoded export file in UTF-8, UTF-16 or UTF-32.

    Raises ActionRejected if the file is malformed, is empty or has keys that Kubernetes owns.
    """
    permanent, leased, omitted = _sections(file)
    entries: dict[bytes, Entry] = {}
    for number, fields in enumerate([*permanent, *leased], 1):
        try:
            key, entry = _decode(fields["key"]), _entry(fields, is_leased=number > len(permanent))
        except ValueError, LookupError, TypeError:
            raise ActionRejected(say("keys.file-entry", number)) from None
        if is_kubernetes(key, entry.value):
            raise ActionRejected(say("keys.kubernetes", name_of(key)))
        if entries.setdefault(key, entry) != entry:
            raise ActionRejected(say("keys.file-twice", name_of(key)))
    if not entries:
        raise ActionRejected(say("keys.no-export"))
    return ExportFile(entries, omitted)


def _sections(file: str) -> tuple[Sequence[Any], Sequence[Any], int]:
    """Return a file's permanent entries, its leased entries and the number of omitted keys."""
    try:
        found = parse_json(decode_text(b64decode(file)))
        permanent, leased = found["keys"], found.get("leased", [])
        omitted = whole_number("leased_omitted", found.get("leased_omitted", 0), 0, INT64_MAX)
    except UndecodableText:
        raise ActionRejected(say("keys.file-encoding")) from None
    except json.JSONDecodeError as error:
        raise ActionRejected(say("keys.file-json", error.lineno, error.colno)) from None
    except ValueError, LookupError, TypeError:
        raise ActionRejected(say("keys.no-export")) from None
    if not isinstance(permanent, list) or not isinstance(leased, list):
        raise ActionRejected(say("keys.no-export"))
    return permanent, leased, omitted


def _entry(fields: Any, *, is_leased: bool) -> Entry:
    value = _decode(fields["value"])
    if not is_leased and "lease" not in fields:
        return Entry(value)
    lease = whole_number("lease", int(fields["lease"], 16), INT64_MIN, INT64_MAX)
    return Entry(value, lease, whole_number("ttl", fields.get("ttl", 0), 0, MAX_TTL_SECONDS))


async def preview_import(context: ViewContext, fields: Fields) -> Mapping[str, Any]:
    """Compare a ``file`` with the current keys."""
    file = await asyncio.to_thread(parse_file, fields.text("file"))
    known = await _revision(context.etcd, file)
    mask = key_masker(context.models)
    new = changed = 0
    rows: list[tuple[str, str | None, str]] = []
    async for change in _changes(context.etcd, file):
        key, current = change.key, change.current
        new, changed = new + (current is None), changed + (current is not None)
        if len(rows) < MAX_ROWS:
            before = masked_short(key, current.value, mask) if current else None
            rows.append((name_of(key), before, masked_short(key, change.value or b"", mask)))
    return {
        "new": new,
        "changed": changed,
        "same": len(file.entries) - new - changed,
        "rows": rows,
        "known": known,
        "leased_omitted": file.leased_omitted,
    }


async def import_file(context: ViewContext, fields: Fields) -> Plan:
    """Plan to write the keys of a ``file``, except those that changed after ``known``."""
    file, known = await asyncio.to_thread(parse_file, fields.text("file")), fields.number("known")
    revision = await _revision(context.etcd, file)
    return Plan(_changes(context.etcd, file), "copy", revision, "keys.did-import", known=known)


async def _changes(etcd: Reader, file: ExportFile) -> AsyncGenerator[Change]:
    async for key, current in each_at(etcd, dict.fromkeys(file.entries, 0)):
        entry = file.entries[key]
        if current is None:
            yield Change(key, None, entry.value, entry.lease, former_ttl_seconds=entry.ttl_seconds)
        elif current.value != entry.value:
            yield Change(key, current, entry.value)


async def _revision(etcd: Reader, file: ExportFile) -> int:
    """Return the store's revision. This reads a key of the file, as others may be off limits."""
    return (await etcd.range(next(iter(file.entries)), keys_only=True)).revision
