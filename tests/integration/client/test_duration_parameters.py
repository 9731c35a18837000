"""Every duration parameter of the public API accepts a timedelta.

The parameters are found by inspection. If a new method has a required argument, add it to
``ARGUMENTS``. If a new class has a duration parameter, add it to ``OBJECTS``.
"""

import asyncio
import inspect
import re
import socket
from collections.abc import Iterator
from datetime import timedelta

import pytest

import etcd_pinwheel
from etcd_pinwheel import EtcdError, InvalidArgument, Txn, put
from etcd_pinwheel.protos.etcdserverpb import RangeRequest, SnapshotRequest
from etcd_pinwheel.protos.rpcs import KV_RANGE, MAINTENANCE_SNAPSHOT
from tests.support.contract import DEADLINE, TTL

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

SHORT, LONG = timedelta(milliseconds=1), timedelta(seconds=DEADLINE)
NOT_DURATIONS = {"percent", "protected_share"}
EXPIRING = {"wait", "wait_for", "next_event", "next_batch", "next_change", "stream"}
"""Methods that run until their timeout expires."""
SKIPPED = {"close_on_signal", "wait_and_clear"}
"""The first would replace the test process's signal handlers, and the second is internal."""

ARGUMENTS = {
    **dict.fromkeys(["key", "prefix", "name", "app", "service", "user", "role", "password"], "k"),
    **dict.fromkeys(["revision", "member", "target", "lease", "limit", "count"], 1),
    "address": "127.0.0.1:1",
    "condition": lambda _: False,
    "expected": None,
    "function": lambda _: b"",
    "items": {"k": "v"},
    "keys": ["k"],
    "path": "snapshot.db",
    "peer_urls": "http://127.0.0.1:1",
    "request": RangeRequest(key=b"k"),
    "rpc": KV_RANGE,
    "txn": Txn().then(put("k")),
    "value": "v",
    "version": "3.6",
}
"""Values for required parameters, by name."""
OVERRIDES = {"stream": {"rpc": MAINTENANCE_SNAPSHOT, "request": SnapshotRequest()}}
"""Arguments that differ from ``ARGUMENTS``, by method."""


def job(etcd):
    etcd.queue("jobs").put("j")
    return etcd.queue("jobs").take(ttl=TTL).open()


def queue(etcd):
    etcd.queue("k").put("j")
    return etcd.queue("k")


def closed_barrier(etcd):
    etcd.barrier("b").hold()
    return etcd.barrier("b")


def live_settings(etcd):
    return etcd.settings("app", defaults={"size": 1}).open()


OBJECTS = {
    "Client": lambda etcd: etcd,
    "Leases": lambda etcd: etcd.leases,
    "ClientTxn": lambda etcd: etcd.txn().then(put("k")),
    "Watch": lambda etcd: etcd.watch("quiet").open(),
    "Lease": lambda etcd: etcd.lease(TTL).open(),
    "LossSignal": lambda etcd: etcd.lease(TTL).open().lost,
    "Lock": lambda etcd: etcd.lock("l", ttl=TTL),
    "held Lock": lambda etcd: etcd.lock("l", ttl=TTL).open(),
    "held Lock on a shared lease": lambda etcd: etcd.lock("l", lease=etcd.lease(TTL).open()).open(),
    "Election": lambda etcd: etcd.election("e"),
    "Leadership": lambda etcd: etcd.election("e").campaign(ttl=TTL).open(),
    "LeaderWatch": lambda etcd: etcd.election("e").observe().open(),
    "Barrier": closed_barrier,
    "JobQueue": queue,
    "Job": job,
    "SharedCounter": lambda etcd: etcd.counter("c"),
    "Mirror": lambda etcd: etcd.mirror("m/").open(),
    "Changes": lambda etcd: etcd.mirror("m/").open().changes(),
    "Party": lambda etcd: etcd.party("p").open(),
    "Services": lambda etcd: etcd.services("s").open(),
    "LiveSettings": live_settings,
    "MirrorMaker": lambda etcd: etcd.make_mirror(etcd, prefix="a/", dest_prefix="b/").open(),
}
ADMINISTRATION = ["auth", "maintenance", "members"]
"""Services that are called without a server, because they would reconfigure it."""


def duration_parameters(cls):
    """Yield the name and signature of each public method, with its duration parameters."""
    for name, method in inspect.getmembers(cls, inspect.isfunction):
        if name.startswith("_") or name in SKIPPED:
            continue
        parameters = inspect.signature(method).parameters
        durations = [
            each.name
            for each in parameters.values()
            if each.name not in NOT_DURATIONS
            and re.search(r"\b(Duration|Ttl|ttl|RetryDelay|float)\b", str(each))
        ]
        if durations:
            yield name, list(parameters.values())[1:], durations


def call(target, name, parameters, durations, timeout, **known):
    """Call a method with timedeltas and use its result. Only a rejected argument is a failure."""
    known |= ARGUMENTS | OVERRIDES.get(name, {})
    known["work"] = lambda *_: None if unwrapped(target) is target else asyncio.sleep(0)
    given = {
        each: {"ttl": timedelta(seconds=TTL), "drain": SHORT}.get(each, timeout)
        for each in durations
    }
    for each in parameters:
        if each.default is each.empty and each.name not in given:
            given[each.name] = known[each.name]
    try:
        result = getattr(target, name)(**given)
        if hasattr(unwrapped(result), "open"):
            with result:
                pass
        elif isinstance(result, Iterator):
            list(result)
    except EtcdError as error:
        if isinstance(error, InvalidArgument):
            raise


def unwrapped(target):
    return getattr(target, "_inner", target)


@pytest.mark.sampled(cases=7)
@pytest.mark.parametrize("kind", OBJECTS)
@pytest.mark.filterwarnings("ignore:.* was never opened")
def test_methods_accept_timedeltas(kind, connect, server):
    with connect([server.endpoint]) as etcd:
        methods = list(duration_parameters(type(unwrapped(OBJECTS[kind](etcd)))))
    assert methods
    for name, parameters, durations in methods:
        if name == ("acquire" if kind.startswith("held") else "release"):
            continue
        with connect([server.endpoint]) as etcd:
            etcd.delete_prefix("")
            timeout = SHORT if name in EXPIRING else LONG
            call(OBJECTS[kind](etcd), name, parameters, durations, timeout)


@pytest.mark.parametrize("service", ADMINISTRATION)
def test_services_accept_timedeltas(service, connect, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        endpoint = f"127.0.0.1:{reserved.getsockname()[1]}"
        target = getattr(connect(endpoint), service)
        for name, parameters, durations in duration_parameters(type(unwrapped(target))):
            call(target, name, parameters, durations, SHORT, endpoint=endpoint)


def test_every_class_with_a_duration_is_listed():
    names = [name for name in etcd_pinwheel.__all__ if f"Async{name}" in etcd_pinwheel.__all__]
    found = {name for name in names if any(duration_parameters(getattr(etcd_pinwheel, name)))}
    assert found - OBJECTS.keys() <= {"Namespace", "ServiceChannel"}  # a base of Client; gRPC's API
