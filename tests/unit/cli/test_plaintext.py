"""Commands never drop TLS, and only etcdctl's send a password in plaintext without consent.

The client takes ``127.1`` for another machine, although it is a spelling of 127.0.0.1.
"""

from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from etcd_pinwheel.cli.connection import ETCDCTL_COMMANDS
from etcd_pinwheel.cli.exits import BAD_ARGUMENTS, Failure
from etcd_pinwheel.cli.program import COMMANDS
from etcd_pinwheel.cli.session import Session
from etcd_pinwheel.cli.tools.migrate.cluster import Cluster, Health, NotYet
from etcd_pinwheel.cli.tools.migrate.command import Migration
from etcd_pinwheel.cli.tools.migrate.steps import replacements
from etcd_pinwheel.cli.verbs.each_member import Members
from etcd_pinwheel.client.errors import ConfigError
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import (
    Member,
    MemberListResponse,
    StatusRequest,
    StatusResponse,
)

BOTH = Member(ID=1, name="a", clientURLs=["http://127.1:1", "https://127.1:2"])
PLAINTEXT = Member(ID=2, name="b", clientURLs=["http://127.2:1"])


def session_with(*members, allows_plaintext=False, **flags):
    """Return a session whose cluster has these members. Nothing connects."""
    session = Session(flags, allows_plaintext=allows_plaintext)
    session.etcd = SimpleNamespace(call=lambda *_: MemberListResponse(members=members))
    return session


def test_only_the_commands_of_etcdctl_need_no_scheme(pinwheel, etcd_member):
    remote = etcd_member.endpoint.replace("127.0.0.1", "127.1")
    ended = pinwheel("member", "list", f"--endpoints={remote}", "--user=alice:s3cret")
    assert (ended.code, ended.err) == (0, "")
    ended = pinwheel("services", f"--endpoints={remote}", "--user=alice:s3cret")
    assert "http:// to allow plaintext" in ended.err
    assert not pinwheel("services", f"--endpoints=http://{remote}", "--user=alice:s3cret").code
    assert {name for names in COMMANDS.values() for name in names} > ETCDCTL_COMMANDS


@pytest.mark.parametrize("flag", ["--cacert=ca.pem", "--insecure-transport=false"])
def test_a_tls_flag_is_never_ignored(pinwheel, etcd_member, flag):
    ended = pinwheel("get", "a", f"--endpoints=http://{etcd_member.endpoint}", flag)
    assert ended.code
    assert "is plaintext, but" in ended.err


@pytest.mark.parametrize("prefix", ["--", "--dest-"])
@pytest.mark.parametrize("name", ["cacert", "cert", "key"])
def test_an_empty_tls_flag_is_rejected(pinwheel, prefix, name):
    ended = pinwheel("make-mirror", "--endpoints=127.0.0.1:1", "127.0.0.1:2", f"{prefix}{name}=")
    assert ended.code == BAD_ARGUMENTS
    assert f"{prefix}{name} is empty" in ended.err


@pytest.mark.parametrize(
    "flags", [{"discovery_srv": ""}, {"discovery_srv": "example.test", "discovery_srv_name": ""}]
)
def test_an_empty_discovery_flag_is_rejected(flags):
    with pytest.raises(ConfigError, match="must be a non-empty string"):
        _ = session_with(**flags).config


def test_a_login_does_not_hide_why_the_connection_fails(pinwheel, etcd_member):
    endpoints = f"--endpoints=https://{etcd_member.endpoint}"
    ended = pinwheel("get", "a", endpoints, "--user=alice:s3cret", "--command-timeout=500ms")
    assert "use http://" in ended.err


@pytest.mark.parametrize(
    ("flags", "setting"),
    [({}, True), ({"insecure_discovery": False}, False), ({"insecure_transport": False}, False)],
)
def test_etcdctl_commands_allow_plaintext_records_unless_a_flag_requires_tls(flags, setting):
    session = session_with(allows_plaintext=True, discovery_srv="example.test", **flags)
    assert session.config.insecure_discovery is setting


def test_cluster_commands_use_only_the_tls_urls():
    with session_with(BOTH, endpoints="https://127.0.0.1:3") as session:
        members = Members(session, cluster=True)
        assert members.endpoints == ["https://127.1:2"]
        assert [each.url for each in members.etcd.config.endpoints] == members.endpoints
    with (
        session_with(BOTH, PLAINTEXT, endpoints="https://127.0.0.1:3") as session,
        pytest.raises(Failure, match=r"b advertises only http://127\.2:1, but TLS is required"),
    ):
        Members(session, cluster=True)


def test_cluster_commands_keep_the_convention_of_etcdctl():
    flags = {"endpoints": "unix:///etcd.sock", "user": "alice:s3cret"}
    with session_with(PLAINTEXT, allows_plaintext=True, **flags) as session:
        assert Members(session, cluster=True).endpoints == ["http://127.2:1"]


def test_migrate_waits_for_a_member_to_advertise_tls():
    with ExitStack() as closing:
        cluster = Cluster(session_with(BOTH, PLAINTEXT, endpoints="https://127.0.0.1:3"), closing)
        assert cluster.urls_of(BOTH) == ["https://127.1:2"]
        with pytest.raises(NotYet, match="TLS is required; check its --advertise-client-urls"):
            cluster.send(PLAINTEXT, rpcs.MAINTENANCE_STATUS, StatusRequest())


def test_migrate_requires_consent_before_it_knows_the_new_members():
    with ExitStack() as closing:
        Cluster(session_with(endpoints="http://127.0.0.1:3", user="root:s3cret"), closing)
        with pytest.raises(ConfigError, match=r"to the new members; .* to allow plaintext"):
            Cluster(session_with(endpoints="127.0.0.1:3", user="root:s3cret"), closing)


def test_migrate_announces_only_the_tls_endpoint(capsys):
    new = Member(ID=3, name="c", peerURLs=["https://127.3:3"], clientURLs=BOTH.clientURLs)
    plan = replacements(["a"], "c=https://127.3:3")
    statuses = dict.fromkeys((1, 3), StatusResponse(version="3.7.0"))
    options = {"with_hashes": False, "with_peer_check": False, "confirm": False}
    with session_with(BOTH, new, endpoints="https://127.0.0.1:3") as session, ExitStack() as stack:
        migration = Migration(session, Cluster(session, stack), plan, **options)
        migration._hand_over(plan[0], Health(BOTH, statuses))
    printed = capsys.readouterr().out
    assert "https://127.1:2" in printed
    assert "http://" not in printed
