"""Cases that tooz's tests omit: URLs, faults, leaks, and running next to its etcd3gw driver."""

import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import quote

import pytest

from etcd_pinwheel import Client, ConfigError, NotSent, PermissionDenied
from etcd_pinwheel.server_stub.local import FaultProxy, LocalCluster, LocalMember
from tests.support.drivers import pages
from tests.support.drivers.lost_responses import ResponseDropper
from tests.support.drivers.secured import Secured
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually, sockets, wait_until_disconnected

# tooz imports eventlet where it is installed, and that changes the process which all tests share
with pytest.MonkeyPatch.context() as patch:
    patch.setitem(sys.modules, "eventlet", None)
    from tooz import ToozError, coordination

    from etcd_pinwheel.client.integrations.tooz.options import NAMES, Options


Start = Callable[..., Any]


@pytest.fixture(autouse=True)
def plain_tooz(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "eventlet", None)  # etcd3gw imports it, too
    monkeypatch.setattr("futurist._thread.ThreadWorker.MAX_IDLE_FOR", 0.01)  # stop() waits for it


@pytest.fixture
def start(etcd: Client, shared_endpoint: str) -> Iterator[Start]:
    """Starts coordinators, and stops those that the test has not."""
    started = []

    def start(member_id: bytes, at: str = shared_endpoint, scheme: str = "etcd-pinwheel") -> Any:
        started.append(coordination.get_coordinator(f"{scheme}://{at}", member_id))
        started[-1].start()
        return started[-1]

    yield start
    for coordinator in started:
        if coordinator.is_started:
            coordinator.stop()


def expire(etcd: Client, key: str) -> None:
    """Do what time does to the lease of the first key with a prefix."""
    etcd.leases.revoke(etcd.get_prefix(key)[0].lease)


def test_the_page_runs(
    etcd: Client, shared_endpoint: str, capsys: pytest.CaptureFixture[str]
) -> None:
    exec(pages.block("tooz", "python", [shared_endpoint]), {})
    assert capsys.readouterr().out == "leading\nb'host-1'\n"


def test_the_page_has_all_options() -> None:
    ignored = {"api_version"}  # only the section on migrating mentions it
    assert pages.options("tooz") == set(NAMES) - ignored


# URLs


def options_of(rest: str, **arguments: Any) -> Options:
    coordinator: Any = coordination.get_coordinator(f"etcd-pinwheel://{rest}", b"a", **arguments)
    return coordinator._settings


@pytest.mark.parametrize(
    ("rest", "urls"),
    [
        ("", ["http://127.0.0.1:2379"]),
        ("a,b:1/ignored?api_version=v3", ["http://a:2379", "http://b:1"]),
        ("[::1]:1,[::2]:2", ["http://[::1]:1", "http://[::2]:2"]),
        ("me:secret@a,b?protocol=https", ["https://a:2379", "https://b:2379"]),
        ("a?ca_cert=/ca.pem", ["https://a:2379"]),
    ],
)
def test_endpoints(rest: str, urls: list[str]) -> None:
    assert [each.url for each in options_of(rest).client.endpoints] == urls


def test_without_hosts_the_environment_decides(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ETCD_PINWHEEL_ENDPOINTS", "a:1")
    assert [each.url for each in options_of("").client.endpoints] == ["http://a:1"]


def test_ttls_default_to_the_timeout_and_arguments_take_precedence() -> None:
    options = options_of("a?timeout=5&lock_timeout=9", timeout=7, for_another_driver=True)
    times = options.client.timeout, options.membership_ttl_seconds, options.lock_ttl_seconds
    assert times == (7, 7, 9)


@pytest.mark.parametrize(
    ("rest", "complaint"),
    [
        ("a?ca_crt=/ca.pem", "ca_crt: no such option"),
        ("a?timeout=soon", "timeout: must be a positive whole number"),
        ("a?lock_timeout=0", "lock_timeout: must be a positive whole number"),
        ("a?protocol=ftp", "protocol: must be 'http' or 'https'"),
        ("a?protocol=http&ca_cert=/ca.pem", "is plaintext"),
        ("a?cert_cert=/cert.pem", "key: is required"),
        ("me@a", "password: is required"),
        ("me:secret@a,,b", "must have a host"),
        ("me:secret?secret@a", "percent-encode"),
        ("me:secret/secret@a", "percent-encode"),
        ("me:secret@a:port", r"endpoints\[0\]"),
    ],
)
def test_an_invalid_url_is_rejected_immediately(rest: str, complaint: str) -> None:
    with pytest.raises(ToozError, match=complaint) as caught:
        options_of(rest)
    assert isinstance(caught.value.cause, ConfigError)
    assert "secret" not in str(caught.value)


@pytest.mark.process
@pytest.mark.real_etcd
def test_tls_and_a_user_with_the_permissions_of_the_page(secured: Secured, start: Start) -> None:
    secured.permit("tooz/", "/tooz/locks")
    at = (
        f"driver:{quote(secured.password, safe='')}@{secured.endpoint}?ca_cert={secured.ca}"
        f"&cert_cert={secured.signed.certificate_file}&cert_key={secured.signed.key_file}"
    )
    exec(pages.block("tooz", "python", [at]).replace("?timeout", "&timeout"), {})
    tls = {"cert": secured.signed.certificate_file, "key": secured.signed.key_file}
    login = {"username": "root", "password": secured.password}
    with Client(secured.endpoint, ca=secured.ca, **tls, **login) as root:
        root.auth.revoke_role("driver", "driver")
    with pytest.raises(ToozError) as caught:
        start(b"a", at).get_groups().get()
    assert type(caught.value) is ToozError
    assert isinstance(caught.value.cause, PermissionDenied)


# Names


def test_names_with_slashes_stay_separate(start: Start) -> None:
    one = start(b"host/1")
    for group in (b"a", b"a/b"):
        one.join_group_create(group)
    assert one.get_groups().get() == [b"a", b"a/b"]
    assert one.get_members(b"a").get() == {b"host/1"}
    one.leave_group(b"a").get()
    one.delete_group(b"a").get()
    assert one.get_members(b"a/b").get() == {b"host/1"}
    with one.get_lock(b"a/b"):
        assert one.get_lock(b"a").acquire(blocking=False)


# Locks


def test_a_wait_times_out_and_leaves_the_queue(etcd: Client, start: Start) -> None:
    lock = start(b"a").get_lock(b"door")
    with start(b"b").get_lock(b"door"):
        assert not lock.acquire(blocking=0.05)
        assert not lock.acquire(timeout=0.05)
        assert etcd.count("tooz/locks/", prefix=True) == 1


def test_breaking_a_lock_ends_all_shared_holds_and_admits_the_waiter(
    etcd: Client, start: Start
) -> None:
    coordinator = start(b"a")
    *readers, writer = (coordinator.get_lock(b"door") for _ in range(3))
    assert not writer.break_()
    assert all(reader.acquire(shared=True) for reader in readers)
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(writer.acquire, 30)
        eventually(lambda: etcd.count("tooz/locks/", prefix=True) == 3)
        assert readers[0].break_()
        assert waiting.result()
    assert [lock.is_still_owner() for lock in (*readers, writer)] == [False, False, True]


def test_a_lock_whose_lease_has_expired_is_lost(etcd: Client, start: Start) -> None:
    lock = start(b"a").get_lock(b"door")
    assert lock.acquire()
    assert lock.heartbeat()
    expire(etcd, "tooz/locks/")
    assert not lock.is_still_owner()
    eventually(lambda: not lock.heartbeat(), 10)
    assert not lock.release()


def test_a_block_whose_lock_was_lost_fails(etcd: Client, start: Start) -> None:
    lock = start(b"a").get_lock(b"door")
    for lose in (lock.break_, lambda: etcd.delete("/tooz/locksdoor")):
        with pytest.raises(ToozError, match="was lost") as caught, lock:
            lose()
        assert type(caught.value) is ToozError
    with lock:
        assert lock.release()


def test_stop_does_not_release_the_lock_of_a_running_block(start: Start) -> None:
    one, other = start(b"one"), start(b"other").get_lock(b"door")
    with one.get_lock(b"door"):
        one.stop()
        assert not other.acquire(blocking=False)
    assert other.acquire(blocking=False)


def test_a_waiter_whose_lease_has_expired_queues_again(etcd: Client, start: Start) -> None:
    def queue() -> list[int]:
        return [
            kv.lease for kv in etcd.range("tooz/locks/", prefix=True, sort_by="create_revision")
        ]

    coordinator = start(b"a")
    with ThreadPoolExecutor(1) as pool:
        with coordinator.get_lock(b"door"):
            waiting = pool.submit(coordinator.get_lock(b"door").acquire, 30)
            eventually(lambda: len(queue()) == 2)
            etcd.leases.revoke(queue()[1])
            eventually(lambda: len(queue()) == 2)
        assert waiting.result()


# Faults


def test_a_member_rejoins_after_its_lease_expires(etcd: Client, start: Start) -> None:
    one, elections = start(b"one"), []
    for group in (b"kept", b"left", b"deleted"):
        one.join_group_create(group)
    one.update_capabilities(b"kept", {"load": 2}).get()
    one.leave_group(b"left").get()
    one.watch_elected_as_leader(b"kept", elections.append)
    assert [len(one.run_watchers()) for _ in range(2)] == [1, 0]

    expire(etcd, "tooz/groups/kept/one")
    assert one.get_leader(b"kept").get() is None
    one.delete_group(b"deleted").get()
    one.heartbeat()

    assert one.get_members_with_capabilities(b"kept").get() == {b"one": {"load": 2}}
    assert one.get_members(b"left").get() == set()
    assert one.get_groups().get() == [b"kept", b"left"]
    one.run_watchers()
    assert len(elections) == 2


def test_a_member_may_rejoin_and_leads_no_group_that_it_left(etcd: Client, start: Start) -> None:
    one = start(b"one")
    one.join_group_create(b"group")
    expire(etcd, "tooz/groups/group/one")
    one.join_group(b"group", {"load": 2}).get()
    assert one.get_member_capabilities(b"group", b"one").get() == {"load": 2}
    one.watch_elected_as_leader(b"group", lambda event: event.member_id)
    assert one.run_watchers() == [b"one"]
    one.leave_group(b"group").get()
    assert one.get_leader(b"group").get() is None


def test_a_thread_whose_lock_was_broken_does_not_release_the_next_holder(start: Start) -> None:
    lock = start(b"one").get_lock(b"door")
    assert lock.acquire()
    assert lock.break_()
    with ThreadPoolExecutor(1) as other:
        assert other.submit(lock.acquire).result()
        assert (lock.is_still_owner(), lock.release()) == (False, False)
        assert other.submit(lock.is_still_owner).result()
    assert lock.release(), "any thread may release it"


def test_a_lost_response_does_not_cause_a_conflict_with_the_member_itself(
    etcd: Client, start: Start
) -> None:
    with ResponseDropper(etcd) as way:
        one = start(b"one", way.endpoint)
        try:
            way.lose_answer("tooz/groups/g/")
            one.create_group(b"g").get()
            way.lose_answer("tooz/groups/g/one")
            one.join_group(b"g").get()
            way.lose_answer("/tooz/locksdoor")
            assert one.get_lock(b"door").acquire(blocking=False)
        finally:
            one.stop()
    assert way.lost == 3


def test_the_driver_survives_a_killed_leader(start: Start) -> None:
    with LocalCluster("--unsafe-no-fsync", size=3) as cluster:
        one, other = (start(name, ",".join(cluster.endpoints)) for name in (b"one", b"other"))
        one.join_group_create(b"g")
        lock = one.get_lock(b"door")
        assert lock.acquire()
        cluster.wait_for_leader().kill()
        other.join_group(b"g").get()
        one.heartbeat()
        assert one.get_members(b"g").get() == {b"one", b"other"}
        assert not other.get_lock(b"door").acquire(blocking=False)
        assert lock.release()
        one.stop()
        other.stop()


def test_stop_returns_while_etcd_is_down(shared_endpoint: str, start: Start) -> None:
    with FaultProxy(shared_endpoint) as proxy:
        one = start(b"one", f"{proxy.endpoint}?timeout=5")
        one.join_group_create(b"g")
        proxy.refuse()
        wait_until_disconnected(one._session.etcd)
        one.heart.start()
        with pytest.raises(coordination.ToozConnectionError) as caught:
            one.get_members(b"g").get()
        assert isinstance(caught.value.cause, NotSent)
        one.stop()
    assert not one.heart.is_alive()


@pytest.fixture
def distant() -> Iterator[Client]:
    """A connected client of a member whose threads and sockets are in another process."""
    with LocalMember("--unsafe-no-fsync", binary=ETCD) as member, Client(member.endpoint) as etcd:
        etcd.get("key")
        yield etcd


@pytest.mark.process
@pytest.mark.real_etcd
def test_stop_leaves_nothing(distant: Client, start: Start) -> None:
    threads, connections = set(threading.enumerate()), sockets()
    one = start(b"one", distant.config.endpoints[0].target)
    one.heart.start()
    one.join_group_create(b"g")
    one.watch_elected_as_leader(b"g", lambda event: None)
    one.run_watchers()
    lock = one.get_lock(b"door")
    assert lock.acquire()
    one.create_group(b"not awaited")
    one.stop()

    assert set(threading.enumerate()) <= threads
    assert sockets() <= connections
    keys = [kv.key for kv in distant.get_prefix("") if not kv.key.startswith(b"tooz/once/")]
    assert keys == [b"tooz/groups/g/", b"tooz/groups/not awaited/"]
    assert all(kv.lease for kv in distant.get_prefix("tooz/once/"))  # these expire
    assert not lock.release()
    with pytest.raises(ToozError, match="not started"):
        lock.acquire()


# Next to tooz's etcd3gw driver


@pytest.fixture
def theirs(shared_endpoint: str, start: Start) -> Iterator[Any]:
    coordinator = start(b"theirs", f"{shared_endpoint}?api_version=v3", "etcd3+http")
    with coordinator.client.session:  # which its stop() leaves open
        yield coordinator
        coordinator.stop()


def test_both_drivers_see_the_same_groups(start: Start, theirs: Any) -> None:
    ours = start(b"ours")
    for creator, other, group in ((ours, theirs, b"a"), (theirs, ours, b"b")):
        creator.join_group_create(group, {"first": True})
        other.join_group(group).get()
        members = {creator._member_id: {"first": True}, other._member_id: None}
        assert ours.get_members_with_capabilities(group).get() == members
        assert theirs.get_members_with_capabilities(group).get() == members
    assert ours.get_groups().get() == [b"a", b"b"]


def test_the_locks_of_both_drivers_exclude_each_other(
    etcd: Client, start: Start, theirs: Any
) -> None:
    our_lock, their_lock = start(b"ours").get_lock(b"a/door"), theirs.get_lock(b"a/door")
    with ThreadPoolExecutor(1) as pool:
        with their_lock:
            assert not our_lock.acquire(blocking=False)
            waiting = pool.submit(our_lock.acquire, 30)
            eventually(lambda: etcd.count("tooz/locks/", prefix=True) == 1)
            assert not waiting.done()
        assert waiting.result()
    assert not their_lock.acquire(blocking=False)

    assert their_lock.break_()
    assert not our_lock.release()
    assert their_lock.acquire(blocking=False)
    assert our_lock.break_()
    assert not their_lock.release()
