"""The data directories and the snapshot that a release wrote still serve all their data.

The tests share one cluster and one restored snapshot, so they must not change any key. The
shortest stored lease expires 120 seconds after a cluster starts.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_pinwheel import (
    AsyncClient,
    Client,
    Compacted,
    EtcdError,
    PermissionDenied,
    Unauthenticated,
)
from etcd_pinwheel.console import console
from etcd_pinwheel.server_stub.__main__ import main
from tests.support.console.asgi_browser import Browser
from tests.support.promises.stored import members_on
from tests.support.promises.stored_clusters import (
    CLERK,
    ROOT_USER,
    TIMEOUT_SECONDS,
    Archive,
    all_keys,
    describe,
    root_client,
    running_alone,
    running_cluster,
    voters,
)
from tests.support.waiting import eventually, eventually_async

DAY_SECONDS = 86400


@pytest.fixture(scope="module")
def cluster(stored: Archive, tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, str]]:
    with running_cluster(stored.extract(tmp_path_factory.mktemp("cluster"))) as endpoints:
        yield endpoints


@pytest.fixture(scope="module")
def snapshot(stored: Archive, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[str]]:
    data = stored.extract(tmp_path_factory.mktemp("snapshot"))
    target = [f"--data-dir={data / 'restored'}", "--name=restored"]
    assert main(["restore", str(data / "backup.db"), *target]) == 0
    with members_on(data, {"restored": None}) as endpoints:
        yield endpoints


@pytest.fixture(params=["cluster", "snapshot"])
def endpoints(stored: Archive, request: pytest.FixtureRequest) -> list[str]:
    """The voters of the cluster, or the member that was restored from the snapshot."""
    found = request.getfixturevalue(request.param)
    return voters(found) if request.param == "cluster" else found


@pytest.fixture
def etcd(endpoints: list[str]) -> Iterator[Client]:
    with root_client(endpoints) as client:
        yield client


def test_keys(stored: Archive, etcd: Client) -> None:
    assert all_keys(etcd) == stored.expected["keys"]
    assert etcd.get("secret").revision == stored.expected["revision"]


def test_hash(stored: Archive, etcd: Client, endpoints: list[str]) -> None:
    def hashes() -> set[int]:
        return {
            etcd.maintenance.hash_kv(each, revision=stored.expected["revision"]).hash
            for each in endpoints
        }

    assert eventually(hashes, ignoring=EtcdError) == {stored.expected["hash"]}


def test_earlier_revisions(stored: Archive, etcd: Client) -> None:
    before_kill = stored.expected["before_kill"]
    assert all_keys(etcd, revision=before_kill["revision"]) == before_kill["keys"]
    assert etcd.get("shop/1", revision=stored.expected["compacted"]).text == "value 61"
    with pytest.raises(Compacted):
        etcd.get("shop/1", revision=stored.expected["compacted"] - 1)


def test_watch_history(stored: Archive, etcd: Client) -> None:
    before_kill = stored.expected["before_kill"]
    with etcd.watch("shop/", prefix=True, start_revision=before_kill["revision"] + 1) as watch:
        events = [watch.next_event(timeout=TIMEOUT_SECONDS) for _ in range(3)]
    assert [(event.type.name, event.kv.key) for event in events] == [
        ("PUT", b"shop/4"),
        ("PUT", b"shop/new"),
        ("DELETE", b"shop/5"),
    ]


def test_leases(stored: Archive, etcd: Client) -> None:
    assert sorted(etcd.leases.list()) == stored.expected["leases"]
    lease = etcd.leases.time_to_live(stored.expected["lease"], keys=True)
    assert lease.granted_ttl == DAY_SECONDS
    assert lease.ttl > DAY_SECONDS // 2
    assert sorted(lease.keys) == [b"leased/1", b"leased/2"]


def test_users_and_roles(stored: Archive, etcd: Client) -> None:
    assert etcd.auth.status().enabled
    assert sorted(etcd.auth.users()) == ["clerk", "no-password", "root"]
    assert sorted(etcd.auth.roles()) == ["root", "shop"]
    assert etcd.auth.roles_of("clerk") == ("shop",)
    permissions = stored.expected["permissions"]
    assert describe(etcd.auth.permissions_of("shop"), permissions) == permissions


def test_permissions_are_enforced(endpoints: list[str]) -> None:
    with Client(endpoints, timeout=TIMEOUT_SECONDS, **CLERK) as clerk:
        assert (clerk.get("shop/1").text, clerk.get("leased/1").text) == ("boots", "a")
        with pytest.raises(PermissionDenied):
            clerk.get("secret")
        with pytest.raises(PermissionDenied):
            clerk.put("leased/1", "no")


def test_a_wrong_password_is_rejected(endpoints: list[str]) -> None:
    with (
        Client(endpoints, timeout=TIMEOUT_SECONDS, username="clerk", password="wrong") as etcd,
        pytest.raises(Unauthenticated),
    ):
        etcd.get("shop/1")


def test_membership(stored: Archive, cluster: dict[str, str]) -> None:
    with root_client(voters(cluster)) as etcd:
        members = [[m.name, m.id, list(m.peer_urls), m.learner] for m in etcd.members.list()]
        assert sorted(members) == stored.expected["members"]
        assert etcd.get_prefix("secret").header.cluster_id == stored.expected["cluster_id"]


def local_keys(stored: Archive, member: Client) -> list[list[object]]:
    """Read a member's own copy of the keys, once it has caught up."""
    return eventually(
        lambda: all_keys(member, serializable=True, revision=stored.expected["revision"]),
        ignoring=EtcdError,
    )


@pytest.mark.parametrize("name", ["a", "b", "c"])
def test_each_voter_has_all_keys(stored: Archive, name: str, cluster: dict[str, str]) -> None:
    with root_client(cluster[name]) as member:
        assert local_keys(stored, member) == stored.expected["keys"]


def test_the_learner_has_all_keys(stored: Archive, cluster: dict[str, str]) -> None:
    """A learner does not serve Authenticate, so it is read while authentication is disabled."""
    with root_client(cluster["a"]) as etcd:
        etcd.auth.disable()
    try:
        with Client(cluster["d"], timeout=TIMEOUT_SECONDS) as learner:
            assert local_keys(stored, learner) == stored.expected["keys"]
    finally:
        with Client(cluster["a"], timeout=TIMEOUT_SECONDS) as etcd:
            etcd.auth.enable()
        for endpoint in voters(cluster):  # the next test may log in at any voter
            with root_client(endpoint) as voter:
                assert eventually(voter.auth.status, ignoring=EtcdError).enabled


def test_the_killed_member_recovers_alone(stored: Archive, tmp_path: Path) -> None:
    """Without peers, no other member can supply what this one fails to read."""
    with running_alone(stored.extract(tmp_path), "c") as endpoint, root_client(endpoint) as etcd:
        before_kill = stored.expected["before_kill"]
        assert all_keys(etcd, revision=before_kill["revision"]) == before_kill["keys"]
        assert etcd.get("shop/new") is None, "it was written after the kill"


@pytest.fixture
def standby(stored: Archive, tmp_path: Path) -> Iterator[Client]:
    """A client of the mirror's destination."""
    with (
        members_on(stored.extract(tmp_path) / "standby", {"standby": None}) as endpoints,
        Client(endpoints, timeout=TIMEOUT_SECONDS) as client,
    ):
        yield client


def test_a_stopped_mirror_reports_its_progress(stored: Archive, standby: Client) -> None:
    assert all_keys(standby) == stored.expected["standby"]
    progress = standby.stop_mirror("copy/")
    assert (progress.cluster_id, progress.prefix) == (stored.expected["cluster_id"], b"shop/")
    assert progress.revision == stored.expected["mirror_revision"]
    assert progress.keys == standby.count("copy/", prefix=True)
    assert progress.synced_at


def test_a_mirror_resumes(cluster: dict[str, str], standby: Client) -> None:
    def contents(client: Client, prefix: bytes) -> dict[bytes, bytes]:
        return {kv.key.removeprefix(prefix): kv.value for kv in client.get_prefix(prefix)}

    with root_client(voters(cluster)) as etcd:
        with etcd.make_mirror(standby, prefix="shop/", dest_prefix="copy/") as mirror:
            mirror.sync(timeout=TIMEOUT_SECONDS)
            assert mirror.copied == 3, "only the changes that it missed"
        assert contents(standby, b"copy/") == contents(etcd, b"shop/")


async def test_the_console_reads_its_notes(
    stored: Archive, cluster: dict[str, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The response is searched as text, because its layout is not a stable interface."""
    monkeypatch.setenv("XDG_STATE_HOME", str(stored.extract(tmp_path) / "files" / "state"))
    timestamps = [str(each).encode() for each in stored.expected["note_times"].values()]
    async with AsyncClient(list(cluster.values()), timeout=TIMEOUT_SECONDS, **ROOT_USER) as etcd:
        browser = Browser(console(etcd, authorize=lambda request: True))

        async def shows_timestamps():
            response = await browser.ask("GET", "/api/overview")
            return response.status == 200 and all(each in response.body for each in timestamps)

        await eventually_async(shows_timestamps, interval_seconds=0.1)
