"""Watches behind a model of grpc-proxy, which merges a lagging watch into a current one."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import PermissionDenied
from etcd_pinwheel.client.watch.private_range import BATCH_REVISIONS, NONCE_BYTES, private_range
from tests.support.client.watch_script import WatchScript

BACKLOG = 2 * BATCH_REVISIONS + 500
HISTORY = list(range(2, BACKLOG + 2))
keys = st.lists(st.sampled_from([0, 1, 97, 255]), max_size=4).map(bytes)
nonces = st.binary(min_size=NONCE_BYTES, max_size=NONCE_BYTES)


def covers(key, range_end, candidate):
    end = range_end or key + b"\0"
    return key <= candidate and (end == b"\0" or candidate < end)


@given(keys.filter(bool), keys, nonces, keys.filter(bool))
def test_a_private_range_shows_the_same_keys(key, range_end, nonce, candidate):
    private = private_range(key, range_end, nonce)
    if private is None:
        assert not covers(key, range_end, candidate)
    else:
        is_surplus = private.surplus_from is not None and candidate >= private.surplus_from
        is_shown = covers(key, private.end, candidate) and not is_surplus
        assert is_shown == covers(key, range_end, candidate)
        assert private.end.endswith(nonce)


@pytest.mark.parametrize(("key", "range_end"), [(b"a/", b"a0"), (b"a", b"m")])
def test_a_prefix_or_range_needs_no_further_permission(key, range_end):
    assert key < private_range(key, range_end, bytes(NONCE_BYTES)).end < range_end


@pytest.fixture
def script():
    script = WatchScript()
    script.member.uses_requested_ids = False
    script.member.shared_ranges.add((b"k", b""))
    return script


def write_backlog(script):
    for _ in range(BACKLOG):
        script.member.write(b"k")


@pytest.fixture(params=[False, True], ids=["prefix permission", "key permission"])
def permission(request, script):
    script.member.denies_ranges = request.param


@pytest.mark.usefixtures("permission")
class TestEveryEventArrives:
    def test_from_a_past_revision(self, script):
        write_backlog(script)
        assert script.taken(script.watch(start_revision=2)) == HISTORY

    def test_for_a_slow_consumer(self, script):
        watcher = script.watch(buffer_events=10)
        write_backlog(script)
        script.settle()
        assert script.taken(watcher) == HISTORY

    def test_after_a_reconnection(self, script):
        watcher = script.watch()
        script.disconnect()
        write_backlog(script)
        script.reconnect()
        script.settle()
        assert script.taken(watcher) == HISTORY


def test_a_watch_that_moves_from_a_member_to_the_proxy_gets_every_event(script):
    script.member.uses_requested_ids = True
    first, watcher = script.watch(b"other"), script.watch()
    script.do(script.machine.remove(first, script.now))
    script.member.uses_requested_ids = False
    script.disconnect()
    write_backlog(script)
    script.reconnect()
    script.settle()
    assert script.taken(watcher) == HISTORY


def test_the_surplus_of_a_widened_range_stays_hidden(script):
    script.watch(b"other")
    watcher = script.watch()
    script.write(b"k\0")
    script.write(b"k")
    assert script.taken(watcher) == [3]


def test_a_forbidden_key_is_still_denied(script):
    script.watch(b"other")
    script.member.denied.add(b"k")
    assert isinstance(script.watch().error, PermissionDenied)


def test_etcd_is_sent_the_range_as_it_is(script):
    script.member.uses_requested_ids = True
    script.member.shared_ranges.clear()
    write_backlog(script)
    watchers = [script.watch(start_revision=2) for _ in range(3)]
    assert [script.taken(watcher) for watcher in watchers] == [HISTORY] * 3
    assert {request.range_end for request in script.sent("create")} == {b""}
