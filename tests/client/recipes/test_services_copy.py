"""The local copy of a service's instances: its file, what a view makes of it, and both clients."""

from __future__ import annotations

import json
import os
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any

import grpc
import pytest
from grpc_health.v1 import health, health_pb2, health_pb2_grpc

from etcd_pinwheel import (
    AsyncClient,
    Client,
    Instance,
    InvalidArgument,
    KeyValue,
    NotSent,
    OwnLayout,
)
from etcd_pinwheel.client.registry import local_copy
from etcd_pinwheel.client.registry.live_instances import LiveInstances
from etcd_pinwheel.client.registry.local_copy import InstancesCopy, UnusableCopy
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember

from ..waiting import wait_until

SOON = 30.0
GRACE = 30.0
PREFIX = "services/web/"
A, B, C = (Instance(name, f"{name}:80") for name in "abc")


def saved(path: Path, *instances: Instance, prefix: str = PREFIX) -> str:
    copy = InstancesCopy(path, prefix)
    copy.latest = {each.id: each for each in instances}
    return copy.save()


def copied(path: Path) -> list[str]:
    return [each.id for each in InstancesCopy(path, PREFIX).read()]


def shown(instances: Any) -> str:
    """The ids; stale ones in brackets."""
    return " ".join(f"({name})" if each.stale else name for name, each in sorted(instances.items()))


# The file


def test_a_copy_keeps_all_of_an_instance(tmp_path: Path) -> None:
    path, odd = tmp_path / "new" / "web.json", Instance("\udc80", "[::1]:80", {"é": [1]}, 0.5)
    assert saved(path, odd, A) == ""
    assert InstancesCopy(path, PREFIX).read() == [A, odd]
    assert [each.name for each in path.parent.iterdir()] == ["web.json"]


def test_a_copy_is_not_rewritten_for_nothing(tmp_path: Path) -> None:
    path = tmp_path / "web.json"
    saved(path, A, B)
    with path.open():  # so that no new file gets its number
        first = path.stat().st_ino
        saved(path, B, replace(A, stale=True))
        assert path.stat().st_ino == first
        saved(path, A)
        assert path.stat().st_ino != first


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_copy_may_be_saved_by_an_editor(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "web.json"
    saved(path, A)
    path.write_text(path.read_text(), encoding)
    assert copied(path) == ["a"]


def test_a_link_stays_one_and_a_pipe_is_left_alone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "link").symlink_to("web.json")
    saved(Path("~/link"), A)
    assert copied(tmp_path / "web.json") == ["a"]
    os.mkfifo(pipe := tmp_path / "pipe")
    with pytest.raises(OSError, match="not a regular file"):
        saved(pipe, A)
    assert pipe.is_fifo()


def of_web(**fields: Any) -> str:
    whole = {"id": "a", "address": "a:80", "metadata": {}, "weight": 1}
    return json.dumps({"service": PREFIX, "instances": [whole | fields]})


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "JSONDecodeError"),
        ("7", "TypeError"),
        ('{"layers": ["billing/prod"]}', "not of a service"),
        ('{"service": "test/services/web/"}', "of test/services/web/, not of services/web/"),
        (of_web(address="a"), "host:port"),
        (of_web(weight="1"), "TypeError"),
        (of_web(metadata=None), "TypeError"),
    ],
)
def test_a_bad_copy_says_why_and_is_replaced(tmp_path: Path, text: str, problem: str) -> None:
    path = tmp_path / "web.json"
    path.write_text(text)
    with pytest.raises(UnusableCopy, match=f"web.json cannot be used: .*{problem}"):
        copied(path)
    assert problem in saved(path, B)
    assert copied(path) == ["b"]


def test_writers_that_share_a_copy_never_leave_half_of_one(tmp_path: Path) -> None:
    path = tmp_path / "web.json"
    with ThreadPoolExecutor(3) as pool:  # each reads the file first, and says what is wrong
        assert set(pool.map(lambda each: saved(path, each), [A, B, C] * 5)) == {""}
    assert [each.name for each in tmp_path.iterdir()] == ["web.json"]


@pytest.mark.parametrize("path", ["", True, b"web.json"])
def test_a_copy_needs_a_path(path: Any) -> None:
    with pytest.raises(InvalidArgument, match="copy: the path of a file"):
        InstancesCopy(path, PREFIX)


# When etcd is back


def back(*registered: Instance, share: float = 0.5) -> tuple[LiveInstances, dict[str, str]]:
    """Return a view that had a and b of a copy until etcd answered at 1000, and its changes."""
    view = LiveInstances("web", OwnLayout(), share, GRACE)
    view.start_from([A, B])
    assert shown(view.values) == "(a) (b)"
    keys = [pair for each in registered for pair in OwnLayout().write("web", each, 1).items()]
    kvs = [KeyValue(key.encode(), value.encode(), 2, 2, 1, 1) for key, value in keys]
    return view, {change.key: change.kind for change in view.replace(kvs, 2, 1000.0)}


@pytest.mark.parametrize("share", [0, 0.5, 1])
def test_instances_in_etcd_replace_the_whole_copy(share: float) -> None:
    view, changes = back(C, share=share)
    assert (shown(view.values), changes) == ("c", {"a": "deleted", "b": "deleted", "c": "created"})
    view, changes = back(A, share=share)
    assert (shown(view.values), changes) == ("a", {"a": "changed", "b": "deleted"})


def test_an_empty_registry_leaves_the_copy_its_grace() -> None:
    view, changes = back()
    assert (shown(view.values), changes, view.wake_at) == ("(a) (b)", {}, 1000 + GRACE)
    view.woken(view.wake_at, synced=True)
    assert view.values == {}
    assert back(share=1)[0].values == {}


# Both clients


def events(logged: list[dict[str, Any]], name: str) -> list[str]:
    return [line["reason"] for line in logged if line["event"] == name]


@pytest.mark.process
def test_a_view_starts_from_its_copy_until_etcd_is_back(
    proxy: FaultProxy,
    direct: Client,
    connect: Callable[..., Any],
    tmp_path: Path,
    logged: list[dict[str, Any]],
) -> None:
    path, changed = tmp_path / "web.json", threading.Event()
    saved(path, A)
    proxy.stall()
    etcd = connect([proxy.endpoint], timeout=10 * SOON)
    view = etcd.services("web", copy=path)
    view.add_callback(lambda _: changed.set())
    with direct.register("web", "b:80", id="b", drain=0), view as web:
        assert (web.source, web.synced, shown(web.snapshot())) == ("copy", False, "(a)")
        assert web.pick().address == "a:80"
        assert events(logged, "local_copy_used")
        proxy.heal()
        web.sync(timeout=SOON)
        assert (web.source, shown(web.snapshot())) == ("etcd", "b")
        assert changed.wait(SOON)
        assert wait_until(lambda: copied(path) == ["b"])


@pytest.mark.process
def test_the_copy_follows_from_opening_to_closing(
    etcd: Any, direct: Client, tmp_path: Path, logged: list[dict[str, Any]]
) -> None:
    path = tmp_path / "web.json"
    saved(path, C, prefix="test/" + PREFIX)
    with direct.register("web", "a:80", id="a", drain=0), etcd.services("web", copy=path) as web:
        assert copied(path) == ["a"]
        with direct.register("web", "b:80", id="b", drain=0):
            assert wait_until(lambda: copied(path) == ["a", "b"])
        web.wait_for(lambda instances: "b" not in instances, timeout=SOON)
    assert copied(path) == ["a"], "also what has changed in the pause between two writes"
    (reason,) = events(logged, "local_copy_replaced")
    assert "of test/services/web/" in reason


@pytest.mark.process
def test_without_a_usable_copy_the_error_says_why(
    proxy: FaultProxy, connect: Callable[..., Any], tmp_path: Path
) -> None:
    proxy.refuse()
    etcd, path = connect([proxy.endpoint], timeout=0.1), tmp_path / "web.json"
    with pytest.raises(NotSent, match=r"instances of web: there is no local copy .*web\.json yet"):
        etcd.services("web", copy=path).open()
    saved(path, A)
    with pytest.raises(NotSent, match="not of test/services/web/"):
        etcd.namespace("test/").services("web", copy=path).open()
    assert copied(path) == ["a"]


@pytest.mark.process
def test_a_copy_that_cannot_be_written_does_no_harm(
    etcd: Any, direct: Client, tmp_path: Path, logged: list[dict[str, Any]]
) -> None:
    (tmp_path / "web.json").mkdir()
    view = etcd.services("web", copy=tmp_path / "web.json")
    with view as web, direct.register("web", "a:80", drain=0):
        assert web.wait_for(len, timeout=SOON) == 1
    assert "web.json cannot be written" in events(logged, "recipe_failing")[0]
    assert [each.name for each in tmp_path.iterdir()] == ["web.json"]


@pytest.mark.process
async def test_a_disk_that_hangs_holds_up_neither_the_loop_nor_the_view(
    server: LocalMember, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    disk, waits = threading.Event(), []
    path = tmp_path / "web.json"
    async with AsyncClient(server.endpoint) as etcd, etcd.services("web", copy=path) as web:
        monkeypatch.setattr(local_copy, "write_copy", lambda *_: waits.append(disk.wait(SOON)))
        async with etcd.register("web", "a:80", drain=0):
            await web.wait_for(len, timeout=SOON)
        await web.wait_for(lambda instances: not instances, timeout=SOON)
        disk.set()
    assert set(waits) == {True}


@pytest.mark.process
def test_a_channel_reaches_the_instances_of_a_copy(proxy: FaultProxy, tmp_path: Path) -> None:
    with ThreadPoolExecutor(1) as pool:
        server = grpc.server(pool)
        health_pb2_grpc.add_HealthServicer_to_server(health.HealthServicer(), server)
        port = server.add_insecure_port("127.0.0.1:0")
        saved(tmp_path / "web.json", Instance("a", f"127.0.0.1:{port}"))
        proxy.refuse()
        server.start()
        try:
            with (
                Client(proxy.endpoint, timeout=0.1) as etcd,
                etcd.services("web", copy=tmp_path / "web.json") as web,
                web.grpc_channel() as channel,
            ):
                stub = health_pb2_grpc.HealthStub(channel)
                assert stub.Check(health_pb2.HealthCheckRequest(), timeout=SOON).status == 1
        finally:
            server.stop(None).wait()


@pytest.mark.process
def test_the_copy_is_saved_also_if_the_client_is_closed_first(
    server: LocalMember, direct: Client, tmp_path: Path
) -> None:
    etcd, path = Client(server.endpoint), tmp_path / "web.json"
    with etcd.services("web", copy=path) as web:
        for count, name in enumerate("ab", 1):
            direct.register("web", f"{name}:80", id=name, drain=0).open()
            web.wait_for(lambda instances, count=count: len(instances) == count, timeout=SOON)
        etcd.close()
    assert copied(path) == ["a", "b"]


@pytest.mark.process
def test_a_refusal_after_the_start_from_a_copy_is_reported(
    tmp_path: Path, logged: list[dict[str, Any]]
) -> None:
    saved(path := tmp_path / "web.json", A)
    with LocalMember("--bcrypt-cost=4") as member, FaultProxy(member.endpoint) as proxy:
        with Client(member.endpoint) as admin:
            admin.auth.add_user("root", "secret")
            admin.auth.grant_role("root", "root")
            admin.auth.enable()
        proxy.refuse()
        with (
            Client(proxy.endpoint, timeout=0.2, reconnect_backoff_max=0.1) as etcd,
            etcd.services("web", copy=path) as web,
        ):
            proxy.heal()
            assert wait_until(lambda: events(logged, "recipe_failing"), SOON)
            assert web.source == "copy"
    assert "user name is empty" in events(logged, "recipe_failing")[0]
