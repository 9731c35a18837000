"""The Keys screen: browse, edit and restore keys at any revision."""

from typing import Final

from starlette.responses import Response

from ... import syntax
from ...key_range import KeyRange
from ...leases import times_left
from ...names import folder_name, key_of
from ...screen import Screen, View
from ...sentences import say
from ...sources.deletions import Deletions
from ...timeline import Timeline
from ...tree import FIRST_ENTRIES, MAX_ENTRIES, level
from ...view_context import ViewContext
from ..changes import timeline_of_changes
from . import drafts
from .actions import ACTIONS, preview_action
from .exchange import export, export_summary, preview_import
from .folder import prefix_view
from .key import key_view


async def view(context: ViewContext, thing: str) -> View:
    """Show a key, a prefix, or the total number of keys."""
    present = await context.present()
    if context.revision and context.revision < present.first_revision:
        return _compacted(thing, present.first_revision)
    if not thing:
        return await _all_keys(context)
    return await (prefix_view if thing.endswith("/") else key_view)(context, key_of(thing))


def _compacted(thing: str, first_revision: int) -> View:
    """Point to the first revision that has not been compacted."""
    return {
        "kind": "begins",
        "name": folder_name(key_of(thing)),
        "lead": say("keys.compacted", first_revision),
        "begins": first_revision,
        "timeline": Timeline(),
    }


async def _all_keys(context: ViewContext) -> View:
    present = await context.present()
    count = 0
    for each in present.readable:
        count += await context.etcd.count(each.start, each.end, revision=context.revision)
    return {
        "kind": "all",
        "title": [say("keys.every"), say("keys.choose")],
        "count": count,
        "may": ["write"] if present.writable else [],
        "timeline": await timeline_of_changes(context),
    }


async def _level(context: ViewContext, thing: str) -> View:
    """Read a page of a prefix's children, for the tree."""
    present, prefix = await context.present(), key_of(thing)
    deleted: dict[bytes, int] = {}
    is_reading = False
    for each in present.readable:
        if part := each.part(KeyRange.prefix(prefix)):
            deletions = await context.use(Deletions, each)
            deleted |= deletions.within(part, context.revision)
            is_reading |= deletions.progress is not None
    limit = context.options.get("most", "")
    is_number = limit.isascii() and limit.isdecimal() and len(limit) < 19
    found = await level(
        context.etcd,
        prefix,
        present.readable,
        deleted,
        begin=key_of(context.options.get("begin", "")),
        revision=context.revision,
        limit=min(int(limit), MAX_ENTRIES) if is_number else FIRST_ENTRIES,
    )
    return {"entries": found.entries, "next": found.next, "reading": is_reading}


async def _download(context: ViewContext, thing: str) -> Response:
    """Return a key's complete value as a file."""
    kv = await context.etcd.get(key_of(thing), revision=context.revision)
    headers = {"content-disposition": "attachment; filename=value"}
    return Response(kv.value if kv else b"", headers=headers, media_type="application/octet-stream")


SCREEN: Final = Screen(
    view,
    reads={
        "level": _level,
        "value": _download,
        "left": times_left,
        "export": export,
        "export-summary": export_summary,
    },
    previews={
        "new-name": drafts.new_name,
        "difference": drafts.difference,
        "language": drafts.language,
        "syntax": syntax.preview,
        "import-preview": preview_import,
        "review": preview_action,
    },
    actions=ACTIONS,
)
