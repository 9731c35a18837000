"""Every key, at any moment: what it is, what it was, and how to get it back."""

from __future__ import annotations

from typing import Final

from starlette.responses import Response

from ...key_range import KeyRange
from ...names import folder_name, key_of
from ...screen import Screen, View
from ...sentences import say
from ...sources.deletions import Deletions
from ...timeline import Timeline
from ...tree import FIRST_ENTRIES, MAX_ENTRIES, level
from ...view_context import ViewContext
from ..changes import timeline_of_changes
from . import actions
from .exchange import export, import_, preview_import
from .folder import folder_view
from .key import difference, key_view, new_name


async def view(context: ViewContext, thing: str) -> View:
    """Show a key, a folder, or how many keys there are."""
    present = await context.present()
    if context.revision and context.revision < present.first_revision:
        return _before_history(thing, present.first_revision)
    if not thing:
        return await _all_keys(context)
    return await (folder_view if thing.endswith("/") else key_view)(context, key_of(thing))


def _before_history(thing: str, first_revision: int) -> View:
    """Show where the history begins, as what was before is compacted."""
    lead = say("keys.compacted", first_revision)
    name = folder_name(key_of(thing))
    return {
        "kind": "begins",
        "name": name,
        "lead": lead,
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
    """Read some entries of a folder, for the tree."""
    present, folder = await context.present(), key_of(thing)
    gone: dict[bytes, int] = {}
    is_reading = False
    for each in present.readable:
        if part := each.part(KeyRange.prefix(folder)):
            deletions = await context.use(Deletions, each)
            gone |= deletions.within(part, context.revision)
            is_reading |= deletions.progress is not None
    most = context.options.get("most", "")
    is_number = most.isascii() and most.isdecimal() and len(most) < 19
    found = await level(
        context.etcd,
        folder,
        present.readable,
        gone,
        begin=key_of(context.options.get("begin", "")),
        revision=context.revision,
        most=min(int(most), MAX_ENTRIES) if is_number else FIRST_ENTRIES,
    )
    return {"entries": found.entries, "next": found.next, "reading": is_reading}


async def _whole_value(context: ViewContext, thing: str) -> Response:
    """Return all bytes of a value, as a file."""
    kv = await context.etcd.get(key_of(thing), revision=context.revision)
    headers = {"content-disposition": "attachment; filename=value"}
    return Response(kv.value if kv else b"", headers=headers, media_type="application/octet-stream")


SCREEN: Final = Screen(
    view,
    reads={"level": _level, "value": _whole_value, "export": export},
    previews={"difference": difference, "import-preview": preview_import, "new-name": new_name},
    actions={
        "save": actions.save,
        "delete": actions.delete,
        "restore": actions.restore,
        "bring-back": actions.bring_back,
        "import": import_,
    },
)
