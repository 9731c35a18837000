"""``pinwheel doctor`` on real clusters with real faults."""

from contextlib import ExitStack

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.client.doctor import examine, reaching
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.certificates import sign
from tests.support.real_etcds import ETCD
from tests.support.secured.newer_status import guarded_status

BINARIES = {"bundled": None, "etcd": ETCD}
STABLE_LEADER = "--election-timeout=4000"
LONG_TIMEOUTS = ("--command-timeout=30s", "--dial-timeout=15s")
"""The doctor warns if a timeout is short compared with the latency that it measures."""

pytestmark = [pytest.mark.process, pytest.mark.parametrize("server_kind", BINARIES)]


@pytest.fixture
def doctor(capfd, monkeypatch):
    """Return a function that runs the doctor and returns its exit code and unwrapped output."""
    monkeypatch.setattr(reaching, "SLOW_SECONDS", 5.0)  # a busy machine is not a finding here

    def run_doctor(*arguments):
        code = run(["doctor", *map(str, arguments)], "pinwheel")
        return code, " ".join(capfd.readouterr().out.split())

    return run_doctor


@pytest.mark.slow
def test_a_cluster_that_loses_a_member(doctor, server_kind):
    with LocalCluster(STABLE_LEADER, binary=BINARIES[server_kind], processes=True) as cluster:
        leader = cluster.wait_for_leader()
        given = ("--endpoints", ",".join(cluster.endpoints))
        code, text = doctor(*given, *LONG_TIMEOUTS)
        assert (code, text.startswith("No problems found: 3 members running")) == (0, True), text
        victim = next(member for member in cluster if member is not leader)
        victim.kill()
        code, text = doctor(*given)
        assert code == 1
        assert f"{victim.endpoint} cannot be reached. Connection refused" in text
        assert f"{victim.name} is down or unreachable. 2 of 3 voters are left" in text


@pytest.mark.timing
@pytest.mark.parametrize("connect_timeout", [0.2, 30], ids=["connect first", "call first"])
def test_a_hung_member_gets_one_explanation_whichever_timeout_expires(server_kind, connect_timeout):
    with LocalMember(binary=BINARIES[server_kind]) as member:
        member.pause()
        with Client(member.endpoint, timeout=1.5, connect_timeout=connect_timeout) as etcd:
            (finding,) = [each for each in examine(etcd).findings if "reached" in each.what]
    assert "accepts connections but does not respond" in finding.why
    assert finding.advice.startswith("The member is hung")


def test_a_peer_port_and_a_wrong_scheme(doctor, server_kind):
    with LocalMember(binary=BINARIES[server_kind]) as member:
        peers = f"127.0.0.1:{member.peer_port}"
        _, text = doctor("--endpoints", f"{member.endpoint},{peers}")
        assert f"{peers} is a peer address" in text
        _, text = doctor("--endpoints", f"https://{member.endpoint}")
        assert f"Use http://{member.endpoint}." in text


def test_certificates_and_users(doctor, server_kind, tmp_path):
    authority = sign(tmp_path, "authority")
    server = sign(tmp_path, "server", authority)
    tls = (f"--cert-file={server.certificate_file}", f"--key-file={server.key_file}")
    with LocalMember(*tls, binary=BINARIES[server_kind], client_scheme="https") as member:
        _, text = doctor("--endpoints", f"http://{member.endpoint}")
        assert f"Use https://{member.endpoint}." in text
        _, text = doctor("--endpoints", member.client_url)
        assert "Pass the CA certificate that signed it" in text
        given = ("--endpoints", member.client_url, "--cacert", authority.certificate_file)
        _, text = doctor(*given)
        assert f"The certificate of {member.endpoint} expires in 24 hours" in text
        own = ("--cert", server.certificate_file, "--key", server.key_file)
        assert "This client's certificate expires in 24 hours" in doctor(*given, *own)[1]
        with Client(member.client_url, ca=authority.certificate_file) as etcd:
            etcd.auth.add_user("root", "secret")
            etcd.auth.grant_role("root", "root")
            etcd.auth.enable()
        assert "The cluster requires authentication." in doctor(*given)[1]
        assert "The cluster rejected user 'root'." in doctor(*given, "--user", "root:x")[1]
        assert "rejected" not in doctor(*given, "--user", "root:secret")[1]


def test_a_user_without_the_root_role(doctor, server_kind):
    """Proxies imitate the releases that report their status only to root, unlike 3.7.4."""
    with LocalCluster(
        "--bcrypt-cost=4", STABLE_LEADER, binary=BINARIES[server_kind], size=3
    ) as cluster:
        cluster.wait_for_leader()
        with Client(cluster.endpoints) as etcd:
            for name in ("root", "ann"):
                etcd.auth.add_user(name, "secret")
            etcd.auth.grant_role("root", "root")
            etcd.auth.enable()
        given = ("--endpoints", ",".join(cluster.endpoints), "--user", "ann:secret")
        code, text = doctor(*given, *LONG_TIMEOUTS)
        assert (code, "No problems found: 3 members running etcd" in text) == (0, True), text
        assert "User 'ann' lacks the root role" in text
        assert "Only root can read a hash of their data." in text
        with ExitStack() as stack:
            proxies = [
                stack.enter_context(guarded_status(each, for_root_alone=True))[0]
                for each in cluster.endpoints
            ]
            code, text = doctor("--endpoints", ",".join(proxies), "--user", "ann:secret")
        assert "cannot be reached" not in text
        assert "Only root can read the status of members." in text


def test_advertised_addresses(doctor, server_kind):
    with LocalMember(binary=BINARIES[server_kind]) as other:
        ports = ReservedPorts(2)
        for advertised, expected in (
            (f"http://0.0.0.0:{ports.numbers[0]}", "a wildcard address"),
            (f"http://{other.endpoint}", "The URL belongs to another cluster"),
            (f"https://127.0.0.1:{ports.numbers[0]}", "The server uses http://"),
        ):
            flag = f"--advertise-client-urls={advertised}"
            with LocalMember(
                flag, binary=BINARIES[server_kind], ports=tuple(ports.numbers)
            ) as member:
                code, text = doctor("--endpoints", member.endpoint)
                assert code == 1
                assert f"advertises {advertised}" in text
                assert expected in text


def test_a_socket_with_a_name_and_a_port_is_not_a_host(doctor, server_kind, tmp_path, monkeypatch):
    """etcd spells the socket file ``member:2379`` in its working directory this way."""
    monkeypatch.chdir(tmp_path)
    socket = "unix://member:2379"
    ports = ReservedPorts(2)
    url = f"http://127.0.0.1:{ports.numbers[0]}"
    flags = (f"--listen-client-urls={url},{socket}", f"--advertise-client-urls={url},{socket}")
    with LocalMember(*flags, binary=BINARIES[server_kind], ports=tuple(ports.numbers)):
        for endpoint in (socket, url):
            code, text = doctor("--endpoints", endpoint, *LONG_TIMEOUTS)
            assert (code, "No problems found" in text) == (0, True), text
