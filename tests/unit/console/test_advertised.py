"""Members that the console reaches only at their advertised URLs."""

from dataclasses import replace

import pytest

from etcd_pinwheel.client.config import Config
from etcd_pinwheel.client.doctor import judge
from etcd_pinwheel.client.doctor.observations import Observations
from etcd_pinwheel.client.endpoints import Endpoint, Tls
from etcd_pinwheel.console.advertised import advertised_endpoints, conclusive_reports, direct_config
from etcd_pinwheel.console.member_state import StatusReport, member_states
from etcd_pinwheel.console.screens.overview.findings import updated
from etcd_pinwheel.console.screens.overview.headline import headline
from tests.support.console.member_statuses import member, refused, report

MEMBERS = ALDER, BIRCH, CEDAR = member(1, "alder"), member(2, "birch"), member(3, "cedar")
PROXY = "http://proxy:2379"


@pytest.mark.parametrize(
    ("given", "advertised", "chosen"),
    [
        ("http://a:1", ["http://b:1", "http://c:1"], "http://b:1"),
        ("http://a:1", ["http://a:1"], None),
        ("https://a:1", ["http://b:1"], None),
        ("https://a:1", ["http://b:1", "https://b:2"], "https://b:2"),
        ("http://a:1", ["http://localhost:2"], None),
        ("http://localhost:1", ["http://localhost:2"], "http://localhost:2"),
        ("http://a:1", ["ftp://b:1"], None),
        ("http://a:1", ["http://shared:1"], None),
    ],
)
def test_only_a_safe_url_is_chosen(given, advertised, chosen):
    members = [member(1, "alder", urls=advertised), member(2, "birch", urls=["http://shared:1"])]
    found = advertised_endpoints(members, [Endpoint(given)]).get(1)
    assert (found and found.url) == chosen


@pytest.mark.parametrize(("given", "is_used"), [("localhost:1", False), ("10.0.0.9:1", True)])
def test_credentials_do_not_bypass_a_tunnel_in_plaintext(given, is_used):
    assert bool(advertised_endpoints([ALDER], [Endpoint(given)], has_credentials=True)) == is_used


@pytest.mark.parametrize("given", ["a:1", "http://a:1"])
def test_an_advertised_url_inherits_the_choice_of_plaintext(given):
    found = advertised_endpoints([ALDER], [Endpoint(given)])[1]
    assert found.scheme_given == Endpoint(given).scheme_given


def test_an_advertised_url_gets_the_tls_settings_of_the_given_endpoint():
    tls = Tls(ca=b"certificate")
    members = [member(1, "alder", urls=["https://b:1"])]
    assert advertised_endpoints(members, [Endpoint("a:1", tls)]) == {1: Endpoint("b:1", tls)}


def test_the_separate_client_is_pinned_to_the_cluster():
    config = direct_config(Config(sync_interval=5), [Endpoint("b:1")], 0xC1)
    assert (config.cluster_id, config.sync_interval) == (0xC1, None)


@pytest.mark.parametrize(
    ("given", "others", "cause"),
    [
        (report(ALDER), [report(BIRCH), report(CEDAR)], "all-data"),
        (report(ALDER), [report(BIRCH), refused(CEDAR)], "down"),
        (report(ALDER, leader=0), [refused(BIRCH), refused(CEDAR)], "no-quorum"),
        (refused(ALDER), [refused(BIRCH), refused(CEDAR)], "silent-more"),
        # A firewall admits the console to one member only
        (report(ALDER), [refused(BIRCH), refused(CEDAR)], "unlisted"),
        (StatusReport(PROXY, reason="denied"), [refused(BIRCH), refused(CEDAR)], "unlisted"),
        (replace(report(ALDER), endpoint=PROXY), [report(BIRCH), refused(CEDAR)], "down"),
        (replace(report(ALDER), endpoint=PROXY), [refused(BIRCH), refused(CEDAR)], "unlisted"),
        (
            replace(report(ALDER, leader=0), endpoint=PROXY),
            [refused(BIRCH), refused(CEDAR)],
            "no-leader",
        ),
    ],
)
def test_a_failure_counts_only_if_the_network_does_not_explain_it(given, others, cause):
    reports = [given, *(replace(each, is_discovered=True) for each in others)]
    conclusive = conclusive_reports(MEMBERS, {each.endpoint: each for each in reports})
    assert headline(member_states(MEMBERS, conclusive.values())).cause[0] == f"overview.{cause}"


def test_the_diagnostics_do_not_report_members_behind_a_proxy_as_down():
    seen = Observations((), unreachable={each.client_urls[0]: "No route" for each in MEMBERS})
    merged = updated(seen, MEMBERS, [replace(report(ALDER), endpoint=PROXY)], has_leader=True)
    assert "problem" not in [each.severity for each in judge(Config(), merged)]
