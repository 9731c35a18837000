"""A user of the Keys screen, who calls its views and actions as the page does."""

import json
from base64 import b64encode

import pytest

from etcd_pinwheel.client.aio.client import AsyncClient
from etcd_pinwheel.console import guarded
from etcd_pinwheel.console.fields import Fields
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screen import Writer
from etcd_pinwheel.console.screens.keys import SCREEN
from etcd_pinwheel.console.view_context import Moment
from etcd_pinwheel.console.visitor import Visitor


def as_file(content):
    """Encode the text of an export file, or a mapping of keys to values, for an import."""
    if not isinstance(content, str):
        entries = [{"key": key, "value": value} for key, value in content.items()]
        content = json.dumps({"keys": entries})
    return b64encode(content.encode()).decode()


def _as_sent(fields):
    return Fields(json.loads(json.dumps(fields)))


class KeysUser:
    """A user with the permissions of a client."""

    def __init__(self, etcd):
        self.etcd = etcd
        self.word = ""
        """The cluster's name, if it is a production cluster."""
        self.progress = []
        """The progress reports of actions that took several requests."""
        self._visitor = Visitor(etcd, Notes(), {})
        self.close = self._visitor.close

    def _context(self, at=0, **options):
        return self._visitor.context(Moment(at), options)

    async def do(self, action, /, **fields):
        writer = Writer(self.etcd, None, {}, self.word, self._context())
        result = await SCREEN.actions[action](writer, _as_sent(fields))
        while result.rest is not None:
            self.progress.append(result.said)
            result = await SCREEN.actions[action](writer, _as_sent(result.rest))
        return result

    async def undo(self, result, **choices):
        action, fields = result.undo
        return await self.do(action, **fields, **choices)

    async def preview(self, preview, /, **fields):
        return await SCREEN.previews[preview](self._context(), _as_sent(fields))

    async def review(self, action, /, **fields):
        return await self.preview("review", action=action, fields=fields)

    async def read(self, name, thing, **options):
        return await SCREEN.reads[name](self._context(**options), thing)

    async def export(self, prefix, **options):
        """Return the text and the headers of an export."""
        response = await self.read("export", prefix, **options)
        return "".join([chunk async for chunk in response.body_iterator]), response.headers

    async def view(self, thing, at=0, **options):
        """Return a view once its history has been read."""
        while True:
            context = self._context(at, **options)
            view = await SCREEN.view(context, thing)
            if all(getattr(each, "progress", None) is None for each in context.needed):
                return view
            await context.changed(10)

    async def tree(self, prefix=""):
        """Return a level of the tree once the deletions have been read."""
        while True:
            context = self._context()
            level = await SCREEN.reads["level"](context, prefix)
            if not level["reading"]:
                return [(each.name, each.count, each.is_gone) for each in level["entries"]]
            await context.changed(10)

    async def fill(self, values):
        """Create many keys quickly, and return the revision."""
        writes = [guarded.Write(key.encode(), text.encode(), 0) for key, text in values.items()]
        return (await guarded.write(self.etcd, writes)).revision

    async def values(self, prefix):
        return {kv.key.decode(): kv.text for kv in await self.etcd.get_prefix(prefix)}

    async def granted_ttl(self, key):
        """Return the TTL of a key's lease, or 0 if it has no lease."""
        lease = (await self.etcd.get(key)).lease
        return lease and (await self.etcd.leases.time_to_live(lease)).granted_ttl


@pytest.fixture
async def user(console_cluster):
    connected = KeysUser(AsyncClient(console_cluster.endpoints))
    yield connected
    await connected.close()
