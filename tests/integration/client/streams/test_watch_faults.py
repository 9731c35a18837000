"""Fault tolerance and termination of watches.

Tests that cite an issue check a problem that other clients had with watches:
python-etcd3's unless another repository is named.
"""

import shutil
import threading
from collections.abc import Callable
from fractions import Fraction
from typing import Any

import pytest

from etcd_pinwheel import (
    Client,
    ClientClosed,
    Compacted,
    HistoryLost,
    InvalidArgument,
    NotEtcd,
    NotSent,
    WatchCanceled,
    WatchFilter,
)
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 30.0
SHORT = 0.3


def values(watch: Any, count: int) -> list[bytes]:
    """Return the values of the next events."""
    return [watch.next_event(WAIT_SECONDS).value for _ in range(count)]


def written(client: Client, numbers: range, key: str = "w") -> list[bytes]:
    """Put each number at the key; return the values."""
    for number in numbers:
        client.put(key, str(number))
    return [str(number).encode() for number in numbers]


# Faults that a watch survives


def test_a_reset_connection_loses_and_repeats_nothing(
    proxy: FaultProxy, connect: Connect, direct: Client
) -> None:
    """#88: no error and no more events after the connection was lost."""
    with connect([proxy.endpoint]).watch("w") as watch:
        expected, got = [], []
        for round_ in range(8):
            expected += written(direct, range(round_ * 25, round_ * 25 + 25))
            got += values(watch, 10)
            proxy.cut()
            expected += written(direct, range(1000 + round_, 1001 + round_))
        got += values(watch, len(expected) - len(got))
        assert got == expected
        assert proxy.accepted > 1


def test_a_drained_stream_moves_to_another_endpoint(
    server: LocalMember, proxy: FaultProxy, direct: Client
) -> None:
    """A balancer drains a member that leaves its rotation (balancers/api.py, Drain)."""
    with (
        FaultProxy(server.endpoint) as second,
        Client([proxy.endpoint, second.endpoint]) as client,
        client.watch("w") as watch,
    ):
        got, expected = [], []
        channel = client._caller.channel
        places = set()
        for round_ in range(4):
            (taken,) = [url for url, view in client.endpoints.items() if view.streams]
            places.add(taken)
            expected += written(direct, range(round_ * 10, round_ * 10 + 5))
            for registration in list(channel.pool.current[taken].registrations):
                registration.on_drain()
            expected += written(direct, range(round_ * 10 + 5, round_ * 10 + 10))
            got += values(watch, 10)
        assert got == expected
        assert len(places) == 2


@pytest.mark.timing
def test_a_stalled_connection_is_detected(
    server: LocalMember, proxy: FaultProxy, connect: Connect, direct: Client
) -> None:
    """On a half-open connection only an unanswered ping shows that the other side is gone."""
    with FaultProxy(server.endpoint) as second:
        client = connect([proxy.endpoint, second.endpoint], keepalive_time=5, keepalive_timeout=1)
        with client.watch("w") as watch:
            stalled = proxy if proxy.client_bytes > second.client_bytes else second
            stalled.stall()
            expected = written(direct, range(3))
            assert [watch.next_event(40).value for _ in range(3)] == expected


# How a watch ends


def test_compaction_raises_after_the_buffered_events(
    proxy: FaultProxy, connect: Connect, direct: Client
) -> None:
    """#134: an endless loop if the needed history was compacted during an outage."""
    client = connect([proxy.endpoint])
    with client.watch("w") as watch, client.watch("told") as marker:
        written(direct, range(2))
        direct.put("told", "after both")
        assert values(marker, 1) == [b"after both"]  # on the same stream: both are buffered
        assert values(watch, 1) == [b"0"]
        proxy.refuse()
        written(direct, range(2, 6))
        compacted = direct.put("w", "last").revision
        direct.compact(compacted)
        proxy.heal()
        assert values(watch, 1) == [b"1"]
        with pytest.raises(Compacted) as caught:
            watch.next_event(WAIT_SECONDS)
        assert caught.value.compact_revision == compacted
        with pytest.raises(Compacted):
            watch.next_event(WAIT_SECONDS)


def test_starting_at_a_compacted_revision_raises(etcd: Any) -> None:
    first = etcd.put("w", "1").revision
    latest = etcd.put("w", "2").revision
    etcd.compact(latest)
    with etcd.watch("w", start_revision=first) as watch, pytest.raises(Compacted) as caught:
        watch.next_event(WAIT_SECONDS)
    assert caught.value.compact_revision == latest


def test_a_wiped_data_directory_raises_history_lost(
    own_server: LocalMember, connect: Connect
) -> None:
    """microsoft/etcd3#114: no more events, because the remembered revision was in the future."""
    with Client([own_server.endpoint]) as writer:
        written(writer, range(20))
    client = connect([own_server.endpoint])
    with client.watch("w") as watch:
        own_server.kill()
        shutil.rmtree(own_server.data_dir / "data")
        own_server.restart()
        with pytest.raises(HistoryLost) as caught:
            watch.next_event(WAIT_SECONDS)
    assert caught.value.known_revision > caught.value.revision


def test_an_empty_range_is_rejected(etcd: Any) -> None:
    """The response has both created and canceled set (#1227: the client hung forever)."""
    with pytest.raises(WatchCanceled, match="watcher range is empty"):
        etcd.watch("w", "a").open()
    with etcd.watch("w") as watch:
        etcd.put("w", "1")
        assert values(watch, 1) == [b"1"]


def test_a_watch_without_a_server_raises_at_the_start(connect: Connect) -> None:
    """#88: no error when etcd was down at the start of a watch."""
    client = connect(["127.0.0.1:1"], timeout=1.0)
    with pytest.raises(NotSent):
        client.watch("w").open()
    with pytest.raises(NotSent):
        client.watch("w", timeout=0.2).open()


def test_a_server_that_is_not_etcd_raises(connect: Connect) -> None:
    from concurrent.futures import ThreadPoolExecutor

    import grpc

    server = grpc.server(ThreadPoolExecutor(2))
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        with pytest.raises(NotEtcd):
            connect([f"127.0.0.1:{port}"]).watch("w").open()
    finally:
        server.stop(None).wait()


NAN, INF = float("nan"), float("inf")
A_REVISION = "an integer from 0 to 9223372036854775807"
A_COUNT = "an integer of at least 1"
A_TIME = "a positive number of seconds"


@pytest.mark.parametrize(
    ("field", "values", "needed"),
    [
        ("start_revision", [-1, 2**63, 2**70, None, 1.5, 1.0, "x", True], A_REVISION),
        ("buffer_events", [0, -1, None, "x", NAN, INF, 1.5, True], A_COUNT),
        ("buffer_bytes", [0, -1, None, "x", NAN, INF, 1.5, True], A_COUNT),
        ("max_outage", [0, -1, "x", NAN, True, [], 1j], A_TIME),
        ("timeout", [0, "x", NAN, True], A_TIME),
        ("prev_kv", ["no", None, 2, 0.5], "True or False"),
        ("progress_notify", ["no", None], "True or False"),
        ("fragment", ["no", 2], "True or False"),
        ("require_leader", ["no", None], "True or False"),
        ("prefix", ["no", 2], "True or False"),
        ("from_key", ["no", 2], "True or False"),
        ("range_end", [5], "str or bytes"),
        ("range_end", ["\ud800"], "bytes or a str that UTF-8 can encode"),
        ("key", ["\ud800"], "bytes or a str that UTF-8 can encode"),
    ],
)
def test_a_wrong_option_raises_at_once(
    etcd: Any, field: str, values: list[Any], needed: str
) -> None:
    for value in values:
        with pytest.raises(InvalidArgument, match=f"^{field}(:| must be) {needed}"):
            etcd.watch(**{"key": "w", field: value})


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("start_revision", 2**63 - 1),
        ("buffer_events", 2**70),
        ("max_outage", 10**400),
        ("max_outage", INF),
        ("max_outage", Fraction(60)),
        ("timeout", 10**400),
        ("timeout", INF),
        ("filters", {"noput", WatchFilter.NODELETE}),
        ("prev_kv", 1),
    ],
)
def test_the_limits_of_options_are_accepted(direct: Client, field: str, value: Any) -> None:
    with direct.watch(**{"key": "w", field: value}) as watch:
        assert watch.established


def test_invalid_filters_are_rejected(etcd: Any) -> None:
    for filters in (None, 1, "noput", ["nothing"], [["noput"]]):
        with pytest.raises(InvalidArgument, match=r"^filters must be a list of 'noput'"):
            etcd.watch("w", filters=filters)


def test_misuse_raises_immediately(etcd: Any) -> None:
    with pytest.raises(InvalidArgument, match="one of range_end"):
        etcd.watch("w", prefix=True, from_key=True)
    with pytest.raises(InvalidArgument, match="open the watch first"):
        etcd.watch("w").next_event(SHORT)
    with etcd.watch("w") as watch, pytest.raises(InvalidArgument, match="once"):
        watch.open()


def test_closing_ends_the_iteration(etcd: Any) -> None:
    with etcd.watch("w") as watch:
        etcd.put("w", "1")
        for _event in watch:
            watch.close()
        assert watch.next_event(SHORT) is None
        watch.close()


def test_closing_the_client_ends_waiting_threads(server: LocalMember) -> None:
    client = Client([server.endpoint])
    watch = client.watch("w").open()
    outcome: list[BaseException] = []

    def wait() -> None:
        try:
            watch.next_event()
        except ClientClosed as error:
            outcome.append(error)

    thread = threading.Thread(target=wait)
    thread.start()
    client.close()
    thread.join(WAIT_SECONDS)
    assert len(outcome) == 1
