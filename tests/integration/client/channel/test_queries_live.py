"""A healthy server neither logs warnings nor counts failures for the client's own requests."""

import re
from collections import Counter
from contextlib import ExitStack
from urllib.request import urlopen

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from etcd_pinwheel.testing import LocalMember
from tests.support.certificates import sign
from tests.support.client.grpc_proxy import grpc_proxy
from tests.support.plugins.skips import skip_as_not_applicable
from tests.support.real_etcds import CURRENT, ETCD
from tests.support.secured.etcds import ALICE, FLAGS, secured
from tests.support.secured.signing import signing_keys
from tests.support.secured.simulated import ROOT
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

ROW = re.compile(r'^grpc_server_handled_total\{grpc_code="(\w+)",grpc_method="(\w+)".* (\d+)', re.M)
WARNING = re.compile("cannot find a user|invalid auth token|failed to parse a JWT")
OPTIONS = {"probe_interval": 0.1, "stream_check_interval": 1}
FAST = {"balancer_options": OPTIONS, "timeout": 30}


def handled(address):
    """Return the number of requests by status code and method."""
    with urlopen(f"http://{address}/metrics", timeout=10) as page:
        rows = ROW.findall(page.read().decode())
    return +Counter({(code, method): int(count) for code, method, count in rows})


def failures_of_idle_client(url, metrics, *, logins=0, **settings):
    """Hold a watch for three quorum reads and some logins, and return the failed requests."""
    before = handled(metrics)

    def is_done():
        now = handled(metrics)
        new = now - opened
        return (
            new["OK", "Range"] + new["OK", "MemberList"] >= 3
            and (now - before)["OK", "Authenticate"] >= logins
        )

    endpoints = [url, url.replace("127.0.0.1", "localhost")]
    # The second watch reveals the kind of server, which the stream would otherwise test for later
    with Client(endpoints, **FAST, **settings) as client, client.watch("a"), client.watch("a"):
        client.put("a", "")
        opened = handled(metrics)  # grpc-proxy reads a watch's keys to check the permission
        eventually(is_done, 30)
        return {key for key in handled(metrics) - before if key[0] != "OK"}


def denied_by_etcd_3_4(server_kind):
    """It has no linearizable MemberList, so a check reads a key that the user may not."""
    is_old = server_kind == "etcd" and CURRENT.version.startswith("3.4.")
    return {("PermissionDenied", "Range")} if is_old else set()


def test_the_queries_of_a_restricted_user_succeed(server_kind):
    with secured(server_kind=server_kind) as server:
        (address,) = server.endpoints
        assert failures_of_idle_client(address, address, **ALICE) == denied_by_etcd_3_4(server_kind)


@pytest.mark.slow
@pytest.mark.timing
def test_no_query_carries_an_expired_jwt(server_kind, tmp_path):
    with secured(
        "--auth-token", signing_keys(tmp_path).replace("=10m", "=5s"), server_kind=server_kind
    ) as server:
        (address,) = server.endpoints
        assert not failures_of_idle_client(address, address, logins=4, **ROOT)
        assert not WARNING.findall(server.cluster[0].output)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "login"), [("alice", {}), ("no-user", ROOT)])
def test_queries_with_a_client_certificate_succeed(server_kind, tmp_path, name, login):
    if not login and denied_by_etcd_3_4(server_kind):
        skip_as_not_applicable("the checks of a restricted user are denied")
    authority = sign(tmp_path, "authority")
    server, own = sign(tmp_path, "server", authority, dns="etcd"), sign(tmp_path, name, authority)
    tls = {"ca": authority.certificate_file, "cert": own.certificate_file, "key": own.key_file}
    with ExitStack() as stack:
        stack.callback((ports := ReservedPorts(1)).release)
        metrics = f"127.0.0.1:{ports.numbers[0]}"
        member = LocalMember(
            *FLAGS,
            f"--cert-file={server.certificate_file}",
            f"--key-file={server.key_file}",
            f"--trusted-ca-file={authority.certificate_file}",
            f"--listen-metrics-urls=http://{metrics}",
            "--client-cert-auth",
            binary=ETCD if server_kind == "etcd" else None,
            client_scheme="https",
        )
        url = stack.enter_context(member).client_url
        with Client(url, server_name="etcd", timeout=30, **tls) as admin:
            admin.auth.add_role("alice")
            admin.auth.grant_permission("alice", "a")
            for user, password in (ROOT.values(), ALICE.values()):
                admin.auth.add_user(user, password)
                admin.auth.grant_role(user, user)
            admin.auth.enable()
        assert not failures_of_idle_client(url, metrics, server_name="etcd", **tls, **login)
        assert not WARNING.findall(member.output)


@pytest.mark.slow
@pytest.mark.parametrize("server_kind", ["etcd"])
def test_quorum_reads_pass_through_etcds_grpc_proxy(server_kind, tmp_path):
    with secured() as server, grpc_proxy(server.endpoints[0], tmp_path) as proxy:
        failures = failures_of_idle_client(proxy, server.endpoints[0], **ALICE)
    assert failures == {("PermissionDenied", "Range")}
