"""The member, endpoint, alarm and move-leader commands."""

from contextlib import closing

import pytest

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember
from etcd_pinwheel.server_stub.local.load_balancer import LoadBalancer
from tests.support.certificates import sign


@pytest.fixture
def cluster(monkeypatch):
    with LocalCluster(size=3) as started:
        monkeypatch.setenv("ETCDCTL_ENDPOINTS", started[0].endpoint)
        yield started


@pytest.mark.timing
def test_move_leader_and_endpoint_status(pinwheel, cluster):
    """``--cluster`` finds all members from one endpoint, and a dead member is reported."""
    before = pinwheel("endpoint", "status", "--cluster", "-w", "json").json
    assert len(before) == 3
    ids = {each["Status"]["header"]["member_id"] for each in before}
    leader = before[0]["Status"]["leader"]
    target = min(ids - {leader})
    everywhere = f"--endpoints={','.join(cluster.endpoints)}"
    moved = pinwheel(everywhere, "move-leader", f"{target:x}")
    assert moved.out == f"Leadership transferred from {leader:x} to {target:x}\n"
    cluster[2].kill()
    health = pinwheel(everywhere, "endpoint", "health", "--command-timeout=500ms", "-w", "json")
    assert health.code == 1
    assert [each["health"] for each in health.json][2] is False
    status = pinwheel(everywhere, "endpoint", "status", "--command-timeout=500ms")
    assert (status.code, len(status.out.splitlines())) == (1, 2)
    assert f"Failed to get the status of endpoint {cluster[2].endpoint}" in status.err


def test_hex_ids_in_json_are_valid_arguments(pinwheel):
    (member,) = pinwheel("member", "list", "-w", "json", "--hex").json["members"]
    (url,) = member["peerURLs"]
    updated = pinwheel("member", "update", member["ID"], f"--peer-urls={url}", "-w", "json")
    assert [f"{each['ID']:x}" for each in updated.json["members"]] == [member["ID"]]


def test_move_leader_requires_the_leaders_endpoint(pinwheel, cluster):
    leader = cluster.wait_for_leader()
    (other, *_) = (each.endpoint for each in cluster if each is not leader)
    rejected = pinwheel(f"--endpoints={other}", "move-leader", "123")
    assert (rejected.code, "no leader endpoint given" in rejected.err) == (128, True)


@pytest.mark.timing
def test_move_leader_through_a_load_balancer(pinwheel, cluster):
    leader = cluster.wait_for_leader()
    followers = [each for each in cluster if each is not leader]
    target = cluster.statuses()[followers[0].name].member_id
    with closing(LoadBalancer([each.endpoint for each in (*followers, leader)])) as proxy:
        moved = pinwheel(f"--endpoints={proxy.endpoint}", "move-leader", f"{target:x}")
    assert moved.out.endswith(f" to {target:x}\n"), moved.err
    assert cluster.wait_for_leader() is followers[0]


def test_the_url_of_a_new_member_needs_its_flag(pinwheel):
    result = pinwheel("member", "add", "b", "http://b:2380")
    assert (result.code, "did you mean --peer-urls=http://b:2380?" in result.err) == (128, True)


def test_alarms(pinwheel, etcd_member):
    from etcd_pinwheel import Client

    request = pb.AlarmRequest(action=pb.AlarmRequest.ACTIVATE, memberID=7, alarm=pb.NOSPACE)
    with Client(etcd_member.endpoint) as etcd:
        etcd.call(rpcs.MAINTENANCE_ALARM, request)
    assert pinwheel("alarm", "list").out == "memberID:7 alarm:NOSPACE\n"
    health = pinwheel("endpoint", "health")
    assert (health.code, "Active Alarm(s): NOSPACE" in health.err) == (1, True)
    assert pinwheel("alarm", "disarm").out == "memberID:7 alarm:NOSPACE\n"
    assert pinwheel("alarm", "list").out == ""


@pytest.mark.parametrize(
    "words",
    [
        "user add x:y -w table",
        "role add x -w table",
        "member add x --learner --peer-urls=http://127.0.0.1:1 -w fields",
    ],
)
def test_an_unsupported_format_is_rejected_before_the_write(pinwheel, words):
    assert pinwheel(*words.split()).code == 4
    group = words.split()[0]
    assert "x" not in pinwheel(group, "list", "-w", "json").json
    assert len(pinwheel(group, "list").out.splitlines()) == (group == "member")


def test_all_members_over_tls(pinwheel, tmp_path):
    """``--cluster`` uses the certificate flags for the advertised URLs too."""
    authority = sign(tmp_path, "authority")
    server, client = (sign(tmp_path, name, by=authority) for name in ("server", "client"))
    flags = (
        f"--cert-file={server.certificate_file}",
        f"--key-file={server.key_file}",
        f"--trusted-ca-file={authority.certificate_file}",
        "--client-cert-auth",
    )
    own = (f"--cert={client.certificate_file}", f"--key={client.key_file}")
    with LocalMember(*flags, client_scheme="https") as member:
        address = f"--endpoints=https://{member.endpoint.removeprefix('https://')}"
        for trust in (f"--cacert={authority.certificate_file}", "--insecure-skip-tls-verify"):
            result = pinwheel(address, *own, trust, "endpoint", "health", "--cluster")
            assert (result.code, "is healthy" in result.out) == (0, True), result.err
