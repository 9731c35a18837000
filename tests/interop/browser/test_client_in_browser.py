"""The Client screen in a browser."""

import asyncio
import re
from contextlib import asynccontextmanager, suppress

import pytest
from playwright.sync_api import expect

from etcd_pinwheel import EtcdError
from tests.support.console.served_console import ServedConsole, new_cluster

pytestmark = pytest.mark.process

CLIPPED = """() => [...document.querySelectorAll('main, .table, dd, td, .lane-names span')]
    .filter((each) => each.scrollWidth > each.clientWidth + 1).map((each) => each.textContent)"""


class WritingApplication(ServedConsole):
    """An application that mounts the console and keeps writing through the same client."""

    @asynccontextmanager
    async def background(self, etcd):
        async def write():
            while True:
                with suppress(EtcdError):
                    await etcd.put("heartbeat", "1", timeout=2)
                await asyncio.sleep(0.05)

        writer = asyncio.create_task(write())
        try:
            yield
        finally:
            writer.cancel()
            await asyncio.wait([writer])


def fact(page, term):
    """Return the value and the explanation of an entry in the routing summary."""
    return page.locator("dt", has_text=re.compile(f"^{term}$")).locator("+ dd")


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(partitionable_cluster, server_kind)


def partitionable_cluster(server_kind):
    """Return a cluster that can be partitioned, and keeps its leader if a process stalls."""
    return new_cluster(
        server_kind, "--heartbeat-interval=250", "--election-timeout=4000", partitions=True
    )


def test_the_screen_follows_the_balancer(open_page, console_cluster, axe):
    leader = console_cluster.wait_for_leader()
    near = next(each for each in console_cluster if each is not leader)
    endpoints = [
        {"url": each.endpoint, "zone": "east" if each is near else "west"}
        for each in console_cluster
    ]
    with (
        WritingApplication(endpoints, client={"zone": "east"}) as application,
        open_page("client", url=application.url) as page,
    ):
        reads, writes = fact(page, "Reads go to"), fact(page, "Writes go to")
        expect(fact(page, "Policy")).to_contain_text("health_aware")
        expect(fact(page, "Leader")).to_contain_text(leader.name)
        expect(writes).to_contain_text(f"{leader.name}Directly to the leader")
        expect(reads).to_contain_text(f"{near.name}Healthy endpoints in zone east")

        console_cluster.isolate(near)
        row = page.get_by_role("row").filter(has_text=near.name)
        expect(row).to_contain_text(re.compile(r"Ejected.+Since \d.+[Pp]robe"))
        expect(reads).to_contain_text("Zone east has no healthy endpoint")
        assert axe(page) == []
        for width in (1280, 400):
            page.set_viewport_size({"width": width, "height": 720})
            assert page.evaluate(CLIPPED) == []

        console_cluster.isolate(leader)
        expect(page.get_by_role("heading", level=1)).to_contain_text("1 write is held.")
        expect(fact(page, "Held writes")).to_contain_text(re.compile(r"^1 now, [1-9]\d* in total"))
