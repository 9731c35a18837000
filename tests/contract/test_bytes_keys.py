"""The bytes keys of results and events work wherever a key can be looked up."""

import pytest
import yaml

from tests.support.contract import DEADLINE


def test_watch_cache_lookups(etcd):
    for key, value in [("t/é", "1"), (b"t/\xff", "2"), ("t/bad", "x")]:
        etcd.put(key, value)
    with etcd.mirror("t/", values=int) as mirror:
        for key, value in [("t/é".encode(), 1), (b"t/\xff", 2)]:
            assert key in mirror
            assert key in mirror.keys()  # noqa: SIM118
            assert mirror[key] == mirror.get(key) == mirror.snapshot()[key] == value
            assert key in mirror.snapshot().keys()  # noqa: SIM118
            assert (key, value) in mirror.items()
            assert (key, 0) not in mirror.items()
            assert mirror.kv(key) == etcd.get(key)
        assert b"t/bad" in mirror.invalid
        assert mirror.invalid[b"t/bad"] is mirror.invalid.get(b"t/bad")
        assert (b"t/none" in mirror, mirror.get(b"t/none", 0)) == (False, 0)
        with pytest.raises(KeyError, match="b't/none'"):
            mirror[b"t/none"]
        assert {type(key) for key in mirror} == {str}


def test_copies_are_plain_dicts_and_views_act_like_those_of_a_dict(etcd):
    etcd.put_many({"t/a": "1", "t/b": "2"})
    plain = {"t/a": 1, "t/b": 2}
    with etcd.mirror("t/", values=int) as mirror:
        snapshot = mirror.snapshot()
        assert type(snapshot.copy()) is type(mirror.invalid.copy()) is dict
        assert yaml.safe_load(yaml.safe_dump(snapshot.copy())) == plain
        for view, like in [(snapshot.keys(), plain.keys()), (mirror.items(), plain.items())]:
            assert view == like == view
            assert (repr(view), list(reversed(view))) == (repr(like), list(reversed(like)))
            assert 5 not in view


def test_party_lookups(etcd):
    with etcd.party("p", value="me") as party:
        party.wait_for(len, timeout=DEADLINE)
        assert party[party.key.encode()] == "me"
