"""Duplicating and renaming keys and prefixes, on a real store."""

import pytest

from etcd_pinwheel.console import guarded
from etcd_pinwheel.console.screen import ActionRejected
from etcd_pinwheel.console.screens.keys import actions
from tests.support.console.keys_user import user

__all__ = ["user"]


@pytest.mark.parametrize(("action", "names"), [("duplicate", "ab"), ("rename", "b")])
async def test_a_key_is_copied_with_its_lease(user, action, names):
    lease = await user.etcd.leases.grant(600)
    await user.etcd.put(f"{action}/a", b"\xff", lease=lease)

    async def state():
        found = await user.etcd.get_prefix(f"{action}/")
        return {kv.key[-1:].decode(): (kv.value, kv.lease) for kv in found}

    result = await user.do(action, name=f"{action}/a", to=f"{action}/b")
    assert await state() == dict.fromkeys(names, (b"\xff", lease.id))
    await user.undo(result)
    assert await state() == {"a": (b"\xff", lease.id)}


@pytest.mark.parametrize(("action", "left"), [("duplicate", 250), ("rename", 0)])
async def test_a_large_prefix_is_copied_in_parts(user, monkeypatch, action, left):
    monkeypatch.setattr(actions, "PART_KEYS", 110)
    source, target = f"from-{action}/", f"to/{action}/"
    values = {f"{source}{n:03}": str(n) for n in range(250)}
    await user.fill(values)
    result = await user.do(action, name=source, to=target)
    assert [report[1:] for report in user.progress] == [[110, 250], [220, 250]]
    assert await user.values(target) == {f"{target}{n:03}": str(n) for n in range(250)}
    assert len(await user.values(source)) == left
    await user.undo(result)
    assert (await user.values(source), await user.values(target)) == (values, {})


@pytest.mark.parametrize("action", ["duplicate", "rename"])
@pytest.mark.parametrize(
    ("name", "to", "why"),
    [
        ("bad/a/1", "bad/b/2", "destination-used"),
        ("bad/a/1", "bad/a/1", "destination-used"),
        ("bad/a/", "bad/b/", "destination-used"),
        ("bad/a/", "bad/", "destination-used"),
        ("bad/a/", "bad/a/", "destination-inside"),
        ("bad/a/", "bad/a/old/", "destination-inside"),
        ("bad/a/", "bad/c", "needs-prefix"),
        ("bad/a/1", "bad/c/", "needs-name"),
        ("", "bad/c", "needs-name"),
        ("bad/none", "bad/c", "missing"),
    ],
)
async def test_an_invalid_destination_is_rejected(user, action, name, to, why):
    values = {"bad/a/1": "1", "bad/b/2": "2"}
    await user.fill(values)
    with pytest.raises(ActionRejected, match=why):
        await user.do(action, name=name, to=to)
    assert await user.values("bad/") == values


@pytest.mark.parametrize("changed", ["source", "target"])
async def test_a_rename_with_a_conflict_changes_neither_key(user, changed):
    source, target = (f"atomic-{changed}/{name}" for name in ("source", "target"))
    seen = await user.etcd.put(source, "1")
    await user.etcd.put(f"atomic-{changed}/{changed}", "2")
    before = await user.values(f"atomic-{changed}/")
    deletion = guarded.Write(source.encode(), None, seen.revision)
    move = guarded.Write(target.encode(), b"1", 0, together_with=deletion)
    assert (await guarded.write(user.etcd, [move])).count == 0
    assert await user.values(f"atomic-{changed}/") == before
