"""The service cache file across real server outages."""

import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
import pytest
from grpc_health.v1 import health, health_pb2, health_pb2_grpc

from etcd_pinwheel import (
    AsyncClient,
    Client,
    Instance,
    NotSent,
)
from etcd_pinwheel.client.recipes.discovery import cache_file
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.client.service_cache import PREFIX, A, C, copied, saved, shown
from tests.support.waiting import eventually

WAIT_SECONDS = 30.0


# Both clients


def events(logged: list[dict[str, Any]], name: str) -> list[str]:
    return [line["reason"] for line in logged if line["event"] == name]


@pytest.mark.process
def test_cache_file_is_served_until_etcd_is_back(
    proxy: FaultProxy,
    direct: Client,
    connect: Callable[..., Any],
    tmp_path: Path,
    logged: list[dict[str, Any]],
) -> None:
    path, changed = tmp_path / "web.json", threading.Event()
    saved(path, A)
    proxy.stall()
    etcd = connect([proxy.endpoint], timeout=10 * WAIT_SECONDS)
    view = etcd.services("web", cache_file=path)
    view.add_callback(lambda _: changed.set())
    with direct.register("web", "b:80", id="b", drain=0), view as web:
        assert (web.source, web.synced, shown(web.snapshot())) == ("copy", False, "(a)")
        assert web.pick().address == "a:80"
        assert events(logged, "local_copy_used")
        proxy.heal()
        web.sync(timeout=WAIT_SECONDS)
        assert (web.source, shown(web.snapshot())) == ("etcd", "b")
        assert changed.wait(WAIT_SECONDS)
        eventually(lambda: copied(path) == ["b"])


@pytest.mark.process
def test_cache_file_is_updated_from_open_to_close(
    etcd: Any, direct: Client, tmp_path: Path, logged: list[dict[str, Any]]
) -> None:
    path = tmp_path / "web.json"
    saved(path, C, prefix="test/" + PREFIX)
    with (
        direct.register("web", "a:80", id="a", drain=0),
        etcd.services("web", cache_file=path) as web,
    ):
        assert copied(path) == ["a"]
        with direct.register("web", "b:80", id="b", drain=0):
            eventually(lambda: copied(path) == ["a", "b"])
        web.wait_for(lambda instances: "b" not in instances, timeout=WAIT_SECONDS)
    assert copied(path) == ["a"], "closing saves changes made since the last write"
    (reason,) = events(logged, "local_copy_replaced")
    assert "belongs to test/services/web/" in reason


@pytest.mark.process
def test_error_explains_an_unusable_cache_file(
    proxy: FaultProxy, connect: Callable[..., Any], tmp_path: Path
) -> None:
    proxy.refuse()
    etcd, path = connect([proxy.endpoint], timeout=0.1), tmp_path / "web.json"
    with pytest.raises(
        NotSent, match=r"instances of web: cache file .*web\.json does not exist yet"
    ):
        etcd.services("web", cache_file=path).open()
    saved(path, A)
    with pytest.raises(NotSent, match="not test/services/web/"):
        etcd.namespace("test/").services("web", cache_file=path).open()
    assert copied(path) == ["a"]


@pytest.mark.process
def test_unwritable_cache_file_is_not_fatal(
    etcd: Any, direct: Client, tmp_path: Path, logged: list[dict[str, Any]]
) -> None:
    (tmp_path / "web.json").mkdir()
    view = etcd.services("web", cache_file=tmp_path / "web.json")
    with view as web, direct.register("web", "a:80", drain=0):
        assert web.wait_for(len, timeout=WAIT_SECONDS) == 1
    assert "web.json cannot be written" in events(logged, "recipe_failing")[0]
    assert [each.name for each in tmp_path.iterdir()] == ["web.json"]


@pytest.mark.process
async def test_a_hung_disk_blocks_neither_the_loop_nor_the_view(
    server: LocalMember, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    disk, waits = threading.Event(), []
    path = tmp_path / "web.json"
    async with AsyncClient(server.endpoint) as etcd, etcd.services("web", cache_file=path) as web:
        monkeypatch.setattr(
            cache_file, "write_cache_file", lambda *_: waits.append(disk.wait(WAIT_SECONDS))
        )
        async with etcd.register("web", "a:80", drain=0):
            await web.wait_for(len, timeout=WAIT_SECONDS)
        await web.wait_for(lambda instances: not instances, timeout=WAIT_SECONDS)
        disk.set()
    assert set(waits) == {True}


@pytest.mark.process
def test_channel_reaches_cached_instances(proxy: FaultProxy, tmp_path: Path) -> None:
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
                etcd.services("web", cache_file=tmp_path / "web.json") as web,
                web.grpc_channel() as channel,
            ):
                stub = health_pb2_grpc.HealthStub(channel)
                assert stub.Check(health_pb2.HealthCheckRequest(), timeout=WAIT_SECONDS).status == 1
        finally:
            server.stop(None).wait()


@pytest.mark.process
def test_cache_file_is_saved_if_the_client_closes_first(
    server: LocalMember, direct: Client, tmp_path: Path
) -> None:
    etcd, path = Client(server.endpoint), tmp_path / "web.json"
    with etcd.services("web", cache_file=path) as web:
        for count, name in enumerate("ab", 1):
            direct.register("web", f"{name}:80", id=name, drain=0).open()
            web.wait_for(
                lambda instances, count=count: len(instances) == count, timeout=WAIT_SECONDS
            )
        etcd.close()
    assert copied(path) == ["a", "b"]
