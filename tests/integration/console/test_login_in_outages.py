"""Logging in to a console whose cluster cannot check passwords."""

import asyncio

import pytest

from etcd_pinwheel import Config
from etcd_pinwheel.console.access.gate import LOCAL_HOSTS
from etcd_pinwheel.console.access.sessions import Sessions
from etcd_pinwheel.console.api import ConsoleConfig
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.standalone import standalone
from tests.support.console.asgi_browser import Browser
from tests.support.faults.live_cluster import POLICIES
from tests.support.secured.tls_cluster import PASSWORD, lose_quorum, secured_cluster

pytestmark = [pytest.mark.process, pytest.mark.timing]


@pytest.fixture
def cluster(server_kind):
    with secured_cluster(server_kind) as cluster:
        lose_quorum(cluster)
        yield cluster


async def log_in(endpoints, **settings):
    """Return the cause and the details of a failed login."""
    config = Config(endpoints=tuple(endpoints), timeout=3, **settings)
    sessions = Sessions(config, Notes(), {}, port=2378, is_shared=True)
    browser = Browser(standalone(sessions, ConsoleConfig("shop", False, True, {}), LOCAL_HOSTS))
    try:
        response = await browser.ask("POST", "/api/login", {"user": "ann", "password": PASSWORD})
    finally:
        await sessions.close()
    return response.json["trouble"]["cause"], response.json["trouble"]["text"]


async def test_the_visitor_gets_the_cause_and_only_the_log_gets_details(cluster, caplog):
    tls = cluster.client_settings
    untrusted, unreachable, *leaderless = await asyncio.gather(
        log_in([cluster[0].client_url]),
        log_in(cluster.endpoints[1:], **tls),
        *(log_in(cluster.endpoints, balancer=name, **tls) for name in POLICIES),
    )
    assert (untrusted, unreachable) == (("tls", ""), ("unreachable", ""))
    assert leaderless == [("no-leader", "")] * len(POLICIES)
    logged = [each.getMessage() for each in caplog.records if each.name.endswith("console")]
    assert any(cluster[1].endpoint in line for line in logged)
