"""What can be done with keys, on a real store: it holds only if nobody has written meanwhile."""

from __future__ import annotations

import json
from base64 import b64encode
from codecs import BOM_UTF8

import pytest

from etcd_pinwheel.client.aio.client import AsyncClient
from etcd_pinwheel.console import guarded
from etcd_pinwheel.console.fields import Fields
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screen import ActionRejected, Writer
from etcd_pinwheel.console.screens.keys import SCREEN, actions
from etcd_pinwheel.console.view_context import Moment
from etcd_pinwheel.console.visitor import Visitor

CONFIG_MAP = b"k8s\0\n\x0f\n\x02v1\x12\tConfigMap\x12\0"


class Person:
    """Somebody who does things to keys, and looks at them."""

    def __init__(self, etcd, word=""):
        self.etcd = etcd
        self.visitor = Visitor(etcd, Notes(), {})
        self._writer = Writer(etcd, None, {}, word, self.visitor.context(Moment(), {}))
        self.told = []
        """How far a long action was, each time that it told."""

    async def do(self, action, /, **fields):
        done = await SCREEN.actions[action](self._writer, Fields(fields))
        while done.rest is not None:
            self.told.append(done.said)
            fields = json.loads(json.dumps(done.rest))  # as the page gives them back
            done = await SCREEN.actions[action](self._writer, Fields(fields))
        return done

    async def undo(self, done):
        name, fields = done.undo
        return await self.do(name, **json.loads(json.dumps(fields)))

    async def preview(self, name, **fields):
        return await SCREEN.previews[name](self.visitor.context(Moment(), {}), Fields(fields))

    async def all(self, folder):
        return {kv.key.decode(): kv.text for kv in await self.etcd.get_prefix(folder)}


@pytest.fixture
async def person(console_cluster):
    found = Person(AsyncClient(console_cluster.endpoints))
    yield found
    await found.visitor.close()


async def test_a_value_is_saved_and_undone(person):
    seen = await person.etcd.put("save/a", "1\r\n2")
    done = await person.do("save", name="save/a", value="1\n3", known=seen.revision)
    assert (await person.etcd.get("save/a")).value == b"1\r\n3"
    await person.undo(done)
    assert (await person.etcd.get("save/a")).value == b"1\r\n2"


async def test_a_key_is_created_only_if_there_is_none(person):
    done = await person.do("save", name="create/a", value="", known=0)
    with pytest.raises(ActionRejected, match="exists"):
        await person.do("save", name="create/a", value="2", known=0)
    await person.undo(done)
    assert await person.etcd.get("create/a") is None


@pytest.mark.parametrize("name", ["", "folder/"])
async def test_a_key_needs_a_name(person, name):
    with pytest.raises(ActionRejected, match="needs-name"):
        await person.do("save", name=name, value="", known=0)


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_a_newer_value_is_never_overwritten(person, is_deleted):
    seen = await person.etcd.put("newer/a", "1")
    await (person.etcd.delete("newer/a") if is_deleted else person.etcd.put("newer/a", "2"))
    with pytest.raises(ActionRejected, match="changed-meanwhile"):
        await person.do("save", name="newer/a", value="3", known=seen.revision)
    if is_deleted:
        await person.etcd.put("newer/a", "4")
        again = {"names": ["newer/a"], "at": seen.revision - 1, "known": seen.revision}
        with pytest.raises(ActionRejected, match="changed-meanwhile"):
            await person.do("restore", **again)
    else:
        with pytest.raises(ActionRejected, match="changed-meanwhile"):
            await person.do("delete", name="newer/a", known=seen.revision)
    assert (await person.etcd.get("newer/a")).text == ("4" if is_deleted else "2")


async def test_no_edit_and_no_undo_drops_a_lease(person):
    lease = await person.etcd.leases.grant(60)
    seen = await person.etcd.put("lease/a", "1", lease=lease)
    saved = await person.do("save", name="lease/a", value="2", known=seen.revision)
    await person.undo(saved)
    deleted = await person.do("delete", name="lease/a", known=saved.revision + 1)
    await person.undo(deleted)
    assert (await person.etcd.get("lease/a")).lease == lease.id


async def test_keys_of_kubernetes_are_left_alone(person):
    seen = await person.etcd.put("k8s/a", CONFIG_MAP)
    for name, fields in {
        "save": {"name": "k8s/a", "value": ""},
        "delete": {"folder": "k8s/"},
        "restore": {"names": ["k8s/a"], "at": seen.revision - 1},
    }.items():
        with pytest.raises(ActionRejected, match="kubernetes"):
            await person.do(name, **fields, known=seen.revision)
    await person.etcd.delete("k8s/a")
    with pytest.raises(ActionRejected, match="kubernetes"):
        await person.do("bring-back", folder="k8s/", at=seen.revision)


async def test_in_production_a_word_is_needed(person):
    seen = await person.etcd.put("word/a", "1")
    careful = Person(person.etcd, word="shop")
    for typed in ({}, {"word": "Shop"}):
        with pytest.raises(ActionRejected, match="word"):
            await careful.do("delete", name="word/a", known=seen.revision, **typed)
    await careful.do("delete", name="word/a", known=seen.revision, word="shop")
    assert await person.etcd.get("word/a") is None


async def test_only_what_has_changed_meanwhile_is_left_out(person):
    for n in range(20):
        seen = await person.etcd.put(f"skip/{n:02}", "1")
    await person.etcd.put("skip/07", "2")
    done = await person.do("delete", folder="skip/", known=seen.revision)
    assert done.said == ["keys.did-delete", 19, "skip/", ["skip/07"], ""]
    assert await person.all("skip/") == {"skip/07": "2"}
    await person.undo(done)
    assert len(await person.all("skip/")) == 20


async def test_a_large_folder_is_deleted_and_brought_back_in_parts(person, monkeypatch):
    monkeypatch.setattr(actions, "PART_KEYS", 300)
    keys = {f"large/{n:04}": str(n) for n in range(1_200)}
    for start in range(0, len(keys), 100):
        puts = [guarded.Write(k.encode(), v.encode(), 0) for k, v in keys.items()][start:][:100]
        written = await guarded.write(person.etcd, puts)
    done = await person.do("delete", folder="large/", known=written.revision)
    assert person.told[0][0] == "keys.deleting"
    assert done.said[1] == 1_200
    assert await person.all("large/") == {}
    done = await person.undo(done)
    assert person.told[-1] == ["keys.bringing-back", 900, 1_200]
    assert done.said[1] == 1_200
    assert await person.all("large/") == keys


async def test_each_deleted_key_gets_its_last_value_back(person):
    since = (await person.etcd.put("last/a", "1")).revision
    await person.etcd.delete("last/a")
    await person.etcd.put("last/a", "2")
    await person.etcd.put("last/b", "1")
    await person.etcd.delete("last/a")
    await person.etcd.put("last/b", "2")
    await person.etcd.delete("last/b")
    await person.do("bring-back", folder="last/", since=since)
    assert await person.all("last/") == {"last/a": "2", "last/b": "2"}


async def test_a_transaction_whose_answer_was_lost_counts_as_done(person):
    """It is sent again then, and refused, as its keys have changed: by itself."""
    seen = await person.etcd.put("lost/a", "1")
    await person.etcd.put("lost/b", "1")
    writes = [
        guarded.Write(b"lost/a", b"2", seen.revision),
        guarded.Write(b"lost/b", None, seen.revision + 1),
    ]
    assert (await guarded.write(person.etcd, writes)).count == 2
    again = await guarded.write(person.etcd, writes)
    assert (again.count, again.skipped) == (2, [])


def as_file(content, encoding="utf-8"):
    return b64encode(content.encode(encoding)).decode()


async def exported(person, folder):
    answer = await SCREEN.reads["export"](person.visitor.context(Moment(), {}), folder)
    return "".join([part async for part in answer.body_iterator]), answer.headers


async def test_a_folder_is_exported_and_imported(person):
    lease = await person.etcd.leases.grant(60)
    keys = {
        b"out/a": b"1\n\xc3\xa9",
        b"out/\xff": b"\0\xff",
        b'out/"b"': b'{"a": 1}',
        b"out/c/": b"",
    }
    for key, value in keys.items():
        await person.etcd.put(key, value)
    await person.etcd.put("out/of-a-program", "1", lease=lease)
    text, headers = await exported(person, "out/")
    assert headers["content-disposition"] == 'attachment; filename="out.json"'
    assert len(text.splitlines()) == len(keys) + 2
    await person.etcd.put("out/a", "2")
    await person.etcd.delete(b"out/\xff")
    file = as_file(text)
    preview = await person.preview("import-preview", file=file)
    assert preview["rows"] == [("out/a", "2", "1\né"), (r"out/\xff", None, "00 ff")]
    assert (preview["new"], preview["changed"], preview["same"]) == (1, 1, 2)
    done = await person.do("import", file=file, known=preview["known"])
    assert done.said[1] == 2
    found = {kv.key: kv.value for kv in await person.etcd.get_prefix("out/") if not kv.lease}
    assert found == keys
    await person.undo(done)
    assert (await person.etcd.get("out/a")).text == "2"


@pytest.mark.parametrize(
    "save",
    [
        lambda text: BOM_UTF8 + text.encode(),
        lambda text: text.encode("utf-16"),
        lambda text: json.dumps(json.loads(text), indent=4).replace("\n", "\r\n").encode(),
    ],
)
async def test_a_file_may_be_saved_by_any_editor(person, save):
    text = '{"folder": "saved/", "keys": [{"key": "saved/é", "value": "1"}]}'
    preview = await person.preview("import-preview", file=b64encode(save(text)).decode())
    assert preview["rows"] == [("saved/é", None, "1")]


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (b"", ["file-json", 1, 1]),
        (b"[]", ["no-export"]),
        (b"{}", ["no-export"]),
        (b'{"keys": []}', ["no-export"]),
        (b'{"keys": [1]}', ["file-entry", 1]),
        (b'{"keys": [{"key": "a"}]}', ["file-entry", 1]),
        (b'{"keys": [{"key": "a", "value": "1"}, {"key": "b", "value": 1}]}', ["file-entry", 2]),
        (b'{"keys": [{"key": "a", "value": {"base64": "?"}}]}', ["file-entry", 1]),
        (b'{"keys": [\n{"key": "a" "value": "1"}]}', ["file-json", 2, 13]),
        (b'{"keys": [{"key": "a", "value": "1"}, {"key": "a", "value": ""}]}', ["file-twice", "a"]),
        ('{"keys": [{"key": "a", "value": "中文"}]}'.encode("gb18030"), ["file-encoding"]),
        pytest.param(b'{"keys": ' + b"[" * 100_000, ["no-export"], id="deep"),
    ],
)
async def test_any_other_file_is_refused_with_the_reason(person, content, why):
    with pytest.raises(ActionRejected) as refused:
        await person.preview("import-preview", file=b64encode(content).decode())
    assert refused.value.why == [f"keys.{why[0]}", *why[1:]]


@pytest.mark.parametrize(
    ("folder", "typed", "name", "exists"),
    [
        ("", "C:\\temp", r"C:\\temp", False),
        (r"\xff/", "\\xff/a\u3000b", r"\xff/a\u3000b", False),
        ("other/", "typed/a", "typed/a", True),
    ],
)
async def test_a_new_name_means_what_was_typed(person, folder, typed, name, exists):
    await person.etcd.put("typed/a", "")
    found = await person.preview("new-name", folder=folder, typed=typed)
    assert found == {"name": name, "exists": exists}
