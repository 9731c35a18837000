"""Open pages during a permission change, a compaction, or a replacement of the store."""

import json

import pytest

from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.console.messages import messages
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screens import SCREENS
from etcd_pinwheel.console.visitor import Visitor
from tests.support.console.served_console import new_cluster

pytestmark = [pytest.mark.process, pytest.mark.parametrize("server_kind", ["bundled", "etcd"])]


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.console.sources.present.INTERVAL_SECONDS", 0.05)
    monkeypatch.setattr("etcd_pinwheel.console.messages.MIN_INTERVAL_SECONDS", 0.01)


@pytest.fixture
def console_cluster(server_kind):
    with new_cluster(server_kind, "--bcrypt-cost=4", size=1) as cluster:
        yield cluster


class Page:
    """An open page, which merges each message with the previous view."""

    def __init__(self, etcd, screen, thing=""):
        self._visitor = Visitor(etcd, Notes(), {})
        self._messages = messages(self._visitor, SCREENS[screen], thing, {})
        self.message = {}

    async def until(self, condition):
        while True:
            self.message = {"view": self.message.get("view")} | json.loads(
                await anext(self._messages)
            )
            if condition(self.message):
                return self.message

    async def __aenter__(self):
        return self

    async def __aexit__(self, *exc):
        await self._messages.aclose()
        await self._visitor.close()


@pytest.fixture
def root(console_cluster, etcd):
    """Ann may read ``a/`` and ``b/``."""
    for name in ("root", "ann"):
        etcd.auth.add_user(name, "secret")
        etcd.auth.add_role(name)
        etcd.auth.grant_role(name, name)
    for prefix in ("a/", "b/"):
        etcd.auth.grant_permission("ann", prefix, prefix=True, write=False)
    etcd.put("b/key", "old")
    etcd.auth.enable()
    with Client(console_cluster.endpoints, username="root", password="secret") as client:
        yield client


def as_ann(cluster):
    return AsyncClient(cluster.endpoints, username="ann", password="secret")


@pytest.mark.parametrize("revokes_role", [False, True])
async def test_a_revoked_permission_hides_the_view(console_cluster, root, revokes_role):
    """etcd checks permissions only when a watch is created."""
    async with Page(as_ann(console_cluster), "keys", "b/key") as page:
        await page.until(lambda message: message["view"]["timeline"]["progress"] is None)
        if revokes_role:
            root.auth.revoke_role("ann", "ann")
        else:
            root.auth.revoke_permission("ann", "b/", prefix=True)
        await page.until(lambda message: "trouble" in message)
        root.put("b/key", "new")
        for _ in range(3):
            message = await page.until(bool)
            assert (message["trouble"]["kind"], message["view"]) == ("denied", None)


@pytest.mark.parametrize("screen", ["settings", "services"])
async def test_missing_permissions_do_not_look_like_an_empty_cluster(console_cluster, root, screen):
    async with Page(as_ann(console_cluster), screen) as page:
        assert (await page.until(bool))["partly"]
        root.auth.grant_permission("ann", f"{screen}/", prefix=True, write=False)
        await page.until(lambda message: message.get("partly") is False)


async def test_compacted_keys_are_no_longer_offered_for_restore(console_cluster, etcd):
    etcd.put("sale/boots", "1")
    etcd.delete_prefix("sale/")
    async with Page(AsyncClient(console_cluster.endpoints), "keys", "sale/") as page:
        await page.until(lambda message: message["view"].get("missing") == 1)
        first = etcd.put("other", "1").revision
        etcd.compact(first)
        message = await page.until(lambda message: "missing" not in message["view"])
        assert ("trouble" in message, message["view"]["count"]) == (False, 0)


async def test_a_different_cluster_at_the_same_address_is_detected(server_kind):
    with new_cluster(server_kind, size=1) as cluster, Client(cluster.endpoints) as etcd:
        port = int(cluster.endpoints[0].rpartition(":")[2])
        for n in range(5):
            etcd.put("key", f"former {n}")
        async with Page(AsyncClient(cluster.endpoints), "keys", "key") as page:
            await page.until(lambda message: message["view"]["value"]["text"] == "former 4")
            cluster.close()
            with new_cluster(server_kind, size=1, client_ports=[port]):
                message = await page.until(
                    lambda message: message.get("clock", {}).get("revision") == 1
                )
                message = await page.until(lambda message: "value" not in message["view"])
                assert message["view"]["timeline"]["marks"] == []


async def test_a_stream_ends_with_a_request_to_reconnect(console_cluster, monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.console.messages.STREAM_SECONDS", 0.2)
    async with Page(AsyncClient(console_cluster.endpoints), "keys") as page:
        await page.until(lambda message: "again" in message)
        with pytest.raises(StopAsyncIteration):
            await page.until(bool)


async def test_roles_are_ignored_while_authentication_is_disabled(console_cluster, etcd):
    etcd.auth.add_user("ann", "secret")
    etcd.put("key", "1")
    async with Page(as_ann(console_cluster), "keys") as page:
        view = (await page.until(bool))["view"]
        assert (view["count"], view["may"]) == (1, ["write"])
