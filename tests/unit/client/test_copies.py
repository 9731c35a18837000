"""All that the client returns and raises survives pickle, copy and deepcopy.

Every public name is looked at, so that a new one is not forgotten.
"""

import copy
import inspect
import pickle
import threading
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from typing import Any

import pytest

import etcd_pinwheel
from etcd_pinwheel import (
    AsyncClient,
    Client,
    EtcdError,
    LeaseNotFound,
    NotSent,
    Txn,
    put,
    version,
)
from etcd_pinwheel.balancers.api import EndpointStatus
from etcd_pinwheel.client import errors
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import mvccpb
from etcd_pinwheel.protos.errors import KEY_NOT_FOUND, Code, Refused

WAYS: dict[str, Callable[[Any], Any]] = {
    "oldest pickle": lambda it: pickle.loads(pickle.dumps(it, 2)),
    "newest pickle": lambda it: pickle.loads(pickle.dumps(it, pickle.HIGHEST_PROTOCOL)),
    "copy": copy.copy,
    "deepcopy": copy.deepcopy,
}
each_way = pytest.mark.parametrize("way", WAYS.values(), ids=WAYS)

# Values

HEADER = pb.ResponseHeader(cluster_id=1, member_id=2, revision=5, raft_term=3)
KV = mvccpb.KeyValue(key=b"k", value=b"v", create_revision=4, mod_revision=5, version=2, lease=7)
PUT = pb.PutResponse(header=HEADER, prev_kv=KV)
public = etcd_pinwheel
header, key_value = public.Header.of(HEADER), public.KeyValue.of(KV)
event = public.WatchEvent(public.EventType.PUT, key_value, None)

VALUES: list[Any] = [
    header,
    key_value,
    event,
    public.WatchBatch(5, (event,)),
    public.PutResult.of(PUT),
    public.RangeResult.of(pb.RangeResponse(header=HEADER, kvs=[KV], count=3, more=True)),
    public.DeleteResult.of(pb.DeleteRangeResponse(header=HEADER, deleted=1, prev_kvs=[KV])),
    public.TxnResult.of(
        pb.TxnResponse(header=HEADER, succeeded=True, responses=[pb.ResponseOp(response_put=PUT)])
    ),
    public.CompactResult.of(pb.CompactionResponse(header=HEADER)),
    public.SwapResult(5, HEADER, succeeded=False, current=key_value),
    public.GetManyResult(5, (b"absent",), {b"k": key_value}),
    public.PutManyResult(5, 2),
    public.DeleteManyResult(5, 1),
    public.AuthStatus(enabled=True, revision=3),
    public.Permission(b"a/", b"a0", read=True, write=False),
    public.LeaseGrant(7, 10, header),
    public.LeaseRevocation(5, header),
    public.LeaseTimeToLive(7, 9, 10, (b"k",), header),
    public.Member(2, "one", ("http://a:2380",), ("http://a:2379",), learner=False),
    public.Status.of(pb.StatusResponse(header=HEADER, version="3.6.0", errors=["a", "b"])),
    public.DowngradeInfo("3.6.0"),
    public.Hash(header, 1),
    public.HashKV(header, 1, 2, 3),
    public.Instance("a", "10.0.0.7:80", {"zone": "a"}),
    public.Change("created", "a", 1, None),
    public.MirrorLag(3, 0.5),
    public.MirrorProgress(1, b"a/", 7, datetime(2026, 1, 2, tzinfo=UTC), 2),
    public.Release(1, {"a": 1}, "ann", "2026-01-02T03:04:05+00:00", "why"),
    public.Canary(1, {"zone": "a"}, 10),
    public.CanaryEvent("aborted", public.Canary(2, {}, 10), "ann", "2026-01-02T03:04:05+00:00", 1),
    public.CanaryChange(public.Canary(2, {}, 10), "r7-0123abcd"),
    public.Reach(1, 3),
    public.ReleaseState(None, (), "r0-0123abcd"),
    public.Difference("a.b", 1, 2),
    public.Section({"a": {"b": 1}}),
    public.SettingsUser("web-1", {"billing/prod": 1}, "etcd", ""),
    public.OwnLayout(),
    public.KratosLayout(),
    public.GoZeroLayout(),
    public.SkyDnsLayout(),
    public.TraefikLayout(),
    public.Alarm(2, public.AlarmType.NOSPACE),
    public.Snapshot(10, b"digest", 5, "3.6.0"),
    public.EndpointView(
        "http://a:2379", public.ConnectivityState.READY, "", 1, 2, 3, EndpointStatus(True, True)
    ),
    public.HeldWrites(1, 2),
    public.RetryPolicy(),
    public.SrvRecord("a", 2379),
    public.Tls(ca="ca.pem"),
    public.Endpoint("https://a:2379", public.Tls(ca="ca.pem")),
    public.Config(endpoints=["a", "b"], username="alice", password="secret", timeout=3),
    BUILT_IN["health_aware"],
    version("k") == 0,
    public.put("k", "v"),
    Txn().when(version("k") == 0).then(public.put("k", "v")).otherwise(public.get("k")),
    *public.AlarmType,
    *public.EventType,
    *public.ConnectivityState,
    *public.LossReason,
    *public.WatchFilter,
]

ONE_API = {
    *("Barrier", "Client", "DoubleBarrier", "Election", "Job", "JobQueue", "LeaderWatch"),
    *("Leadership", "Lease", "LiveSettings", "Lock", "Mirror", "MirrorMaker", "Namespace"),
    *("Party", "Registration", "Releases", "ServiceChannel", "Services", "SharedCounter"),
    *("LeaderTask", "Transaction", "Watch"),
}
LIVE = ONE_API | {f"Async{name}" for name in ONE_API} | {"Call"}
"""An object with connections cannot be sent to another process."""
NO_OBJECTS = {"Interceptor", "Isolation", "Layout", "Retry"}
"""Types that are only written down."""


def public_names() -> set[str]:
    """What an application may import, by the package's own list."""
    return set(etcd_pinwheel.__all__)


def test_there_is_an_example_of_every_public_value() -> None:
    tested = {type(value) for value in VALUES}
    for name in public_names() - LIVE - NO_OBJECTS:
        named = getattr(etcd_pinwheel, name)
        if inspect.isclass(named) and not issubclass(named, BaseException):
            assert named in tested, f"{name}: add one to VALUES, or to LIVE"


@each_way
@pytest.mark.parametrize("value", VALUES, ids=lambda value: type(value).__name__)
def test_a_value_equals_its_copy(value: Any, way: Callable[[Any], Any]) -> None:
    found = way(value)
    assert type(found) is type(value)
    assert found == value
    assert repr(found) == repr(value)


@pytest.mark.parametrize("client_class", [Client, AsyncClient])
def test_a_copied_transaction_has_no_client(
    client_class: Callable[[], Client | AsyncClient],
) -> None:
    written = client_class().txn().when(version("k") == 0).then(put("k", "v"))
    assert copy.deepcopy(written) is written, "it is never changed"
    arrived = pickle.loads(pickle.dumps(written))
    assert type(arrived) is Txn
    assert arrived.to_request() == written.to_request()


# Errors


def error_classes(base: type[BaseException] = EtcdError) -> Iterator[type[BaseException]]:
    """Every error of the client's, public or not."""
    yield base
    for kind in base.__subclasses__():
        yield from error_classes(kind)


ARGUMENTS: dict[type[BaseException], tuple[tuple[Any, ...], dict[str, Any]]] = {
    errors.CallError: (
        ("refused",),
        {
            "code": Code.NOT_FOUND,
            "rpc": "/etcdserverpb.KV/Put",
            "endpoint": "http://a:2379",
            "attempts": 3,
            "elapsed_seconds": 0.5,
            "reasons": {"http://b:2379": "connection refused"},
        },
    ),
    errors.AnswerLost: ((5, "compacted"), {"rpc": "/etcdserverpb.KV/Txn"}),
    errors.ConfigError: (("timeout", "cannot be"), {}),
    errors.HistoryLost: ((), {"known_revision": 5, "revision": 3, "same_cluster": True}),
    errors.WatchInterrupted: (("nobody",), {"next_revision": 6}),
    errors.LeaseLost: ((7, "expired"), {}),
    errors.ClaimLost: ((b"door/7", "deleted"), {}),
    EtcdError: (("why",), {}),
}


def example(kind: type[BaseException]) -> BaseException:
    """Make an error with the arguments of the nearest class that has any."""
    nearest = next(base for base in kind.__mro__ if base in ARGUMENTS)
    positional, named = ARGUMENTS[nearest]
    return kind(*positional, **named)


KINDS = sorted(set(error_classes()), key=lambda kind: kind.__name__)  # alike for every worker


@each_way
@pytest.mark.parametrize("kind", KINDS, ids=lambda kind: kind.__name__)
def test_a_copied_error_keeps_its_attributes(
    kind: type[BaseException], way: Callable[[Any], Any]
) -> None:
    error = example(kind)
    error.add_note("while the third job was done")
    error.compact_revision = 9  # type: ignore[attr-defined]  # as where one is set afterwards
    found = way(error)
    assert type(found) is kind
    assert (str(found), repr(found), found.args) == (str(error), repr(error), error.args)
    assert vars(found) == vars(error)


class Unpicklable(Exception):
    """As grpc's errors are: it holds a lock."""

    def __init__(self) -> None:
        super().__init__("the wire's own words")
        self.lock = threading.Lock()


class Unloadable(Exception):
    """As many are: its constructor takes other arguments than it hands on."""

    def __init__(self, one: str, other: str) -> None:
        super().__init__(f"{one} {other}")


def chained(*, hidden: bool = False) -> Exception:
    """Raise one error from another, and a third without a word about the second."""
    try:
        try:
            raise NotSent("first", code=Code.UNAVAILABLE) from Unpicklable()
        except NotSent as cause:
            raise LeaseNotFound("second", code=Code.NOT_FOUND) from cause
    except LeaseNotFound:
        try:
            if hidden:
                raise EtcdError("third") from None
            raise EtcdError("third")
        except EtcdError as error:
            return error


def test_causes_are_copied_where_possible() -> None:
    found = pickle.loads(pickle.dumps(chained()))
    assert isinstance(found.__context__, LeaseNotFound)
    assert isinstance(found.__context__.__cause__, NotSent)
    assert "Unpicklable: the wire's own words" in str(found.__context__.__cause__.__cause__)


def test_a_suppressed_context_stays_suppressed() -> None:
    found = pickle.loads(pickle.dumps(chained(hidden=True)))
    assert (found.__context__, found.__suppress_context__) == (None, True)


@pytest.mark.parametrize("cause", [Unpicklable(), Unloadable("a", "b")], ids=["dump", "load"])
def test_a_copy_has_the_cause_itself_and_a_pickled_error_its_text(cause: Exception) -> None:
    error = EtcdError("why")
    error.__cause__ = cause
    assert copy.copy(error).__cause__ is copy.deepcopy(error).__cause__ is cause
    arrived = pickle.loads(pickle.dumps(error)).__cause__
    assert type(arrived) is Exception
    assert str(cause) in str(arrived)


@each_way
def test_internal_errors_can_be_copied_too(way: Callable[[Any], Any]) -> None:
    refused = way(Refused(KEY_NOT_FOUND))
    assert (refused.refusal, str(refused)) == (KEY_NOT_FOUND, KEY_NOT_FOUND.text)
    failed = way(AttemptFailed(Code.UNAVAILABLE, "broken"))
    assert (failed.code, failed.text, str(failed)) == (Code.UNAVAILABLE, "broken", "broken")
