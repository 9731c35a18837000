"""Rights change, history is compacted, or the store is replaced, while pages are open."""

from __future__ import annotations

import json

import pytest

from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.console.messages import messages
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screens import SCREENS
from etcd_pinwheel.console.visitor import Visitor
from tests.support.console.served_console import new_cluster

pytestmark = [pytest.mark.process, pytest.mark.parametrize("make", ["ours", "etcd"])]


@pytest.fixture(autouse=True)
def in_a_hurry(monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.console.sources.present.INTERVAL_SECONDS", 0.05)
    monkeypatch.setattr("etcd_pinwheel.console.messages.MIN_INTERVAL_SECONDS", 0.01)


@pytest.fixture
def console_cluster(make):
    with new_cluster(make, "--bcrypt-cost=4", size=1) as cluster:
        yield cluster


class Page:
    """An open page: it keeps what it was told last."""

    def __init__(self, etcd, screen, thing=""):
        self._visitor = Visitor(etcd, Notes(), {})
        self._messages = messages(self._visitor, SCREENS[screen], thing, {})
        self.told = {}

    async def until(self, is_so):
        while True:
            self.told = {"view": self.told.get("view")} | json.loads(await anext(self._messages))
            if is_so(self.told):
                return self.told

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
    for folder in ("a/", "b/"):
        etcd.auth.grant_permission("ann", folder, prefix=True, write=False)
    etcd.put("b/key", "old")
    etcd.auth.enable()
    with Client(console_cluster.endpoints, username="root", password="secret") as client:
        yield client


def as_ann(cluster):
    return AsyncClient(cluster.endpoints, username="ann", password="secret")


@pytest.mark.parametrize("is_all", [False, True])
async def test_who_loses_a_right_sees_no_more(console_cluster, root, is_all):
    """etcd asks for rights only when a watch begins."""
    async with Page(as_ann(console_cluster), "keys", "b/key") as page:
        await page.until(lambda told: told["view"]["timeline"]["progress"] is None)
        if is_all:
            root.auth.revoke_role("ann", "ann")
        else:
            root.auth.revoke_permission("ann", "b/", prefix=True)
        await page.until(lambda told: "trouble" in told)
        root.put("b/key", "new")
        for _ in range(3):
            told = await page.until(bool)
            assert (told["trouble"]["kind"], told["view"]) == ("denied", None)


@pytest.mark.parametrize("screen", ["settings", "services"])
async def test_missing_rights_are_not_taken_for_an_empty_cluster(console_cluster, root, screen):
    async with Page(as_ann(console_cluster), screen) as page:
        assert (await page.until(bool))["partly"]
        root.auth.grant_permission("ann", f"{screen}/", prefix=True, write=False)
        await page.until(lambda told: told.get("partly") is False)


async def test_what_was_compacted_is_not_offered_any_more(console_cluster, etcd):
    etcd.put("sale/boots", "1")
    etcd.delete_prefix("sale/")
    async with Page(AsyncClient(console_cluster.endpoints), "keys", "sale/") as page:
        await page.until(lambda told: told["view"].get("missing") == 1)
        first = etcd.put("other", "1").revision
        etcd.compact(first)
        told = await page.until(lambda told: "missing" not in told["view"])
        assert ("trouble" in told, told["view"]["count"]) == (False, 0)


async def test_another_store_at_the_same_address(make):
    with new_cluster(make, size=1) as cluster, Client(cluster.endpoints) as etcd:
        port = int(cluster.endpoints[0].rpartition(":")[2])
        for n in range(5):
            etcd.put("key", f"former {n}")
        async with Page(AsyncClient(cluster.endpoints), "keys", "key") as page:
            await page.until(lambda told: told["view"]["value"]["text"] == "former 4")
            cluster.close()
            with new_cluster(make, size=1, client_ports=[port]):
                told = await page.until(lambda told: told.get("clock", {}).get("revision") == 1)
                told = await page.until(lambda told: "value" not in told["view"])
                assert told["view"]["timeline"]["marks"] == []


async def test_a_page_has_to_ask_again_after_a_while(console_cluster, monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.console.messages.STREAM_SECONDS", 0.2)
    async with Page(AsyncClient(console_cluster.endpoints), "keys") as page:
        await page.until(lambda told: "again" in told)
        with pytest.raises(StopAsyncIteration):
            await page.until(bool)


async def test_while_nobody_asks_for_users_their_roles_hide_nothing(console_cluster, etcd):
    etcd.auth.add_user("ann", "secret")
    etcd.put("key", "1")
    async with Page(as_ann(console_cluster), "keys") as page:
        view = (await page.until(bool))["view"]
        assert (view["count"], view["may"]) == (1, ["write"])
