"""Clients continue from the jobs, locks, services and settings that a release stored.

The tests share one member of the stored cluster. Each test changes only its own keys.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_pinwheel import Client, KratosLayout, WaitTimedOut
from tests.support.plugins.skips import skip_as_not_applicable
from tests.support.promises.stored_clusters import (
    ARCHIVES,
    TIMEOUT_SECONDS,
    WEB_INSTANCES,
    Archive,
    describe,
    instances_of,
    root_client,
    running_alone,
)

TAKE = {"ttl": 30, "timeout": TIMEOUT_SECONDS}


@pytest.fixture(scope="module")
def data(stored: Archive, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return stored.extract(tmp_path_factory.mktemp("stored"))


@pytest.fixture(scope="module")
def endpoint(data: Path) -> Iterator[str]:
    with running_alone(data, "a") as found:
        yield found


@pytest.fixture(scope="module")
def etcd(endpoint: str) -> Iterator[Client]:
    with root_client(endpoint) as client:
        yield client


def test_jobs_keep_their_order_and_payloads(stored: Archive, etcd: Client) -> None:
    queue = etcd.queue("mixed")
    assert queue.count() == 5
    ids = stored.expected["job_ids"]
    with queue.take(**TAKE) as job:
        assert (job.id, job.attempts, job.json()) == (ids[0], 1, 7)
    with queue.take(**TAKE) as job:
        assert (job.id, job.attempts, job.text) == (ids[1], 1, "was delayed")
    with queue.take(**TAKE) as job:
        assert (job.id, job.attempts) == (ids[2], 1)
        assert job.json() == {"file": "café.jpg", "sizes": [64, 256]}
    with queue.take(**TAKE) as job:
        assert (job.id, job.attempts, job.value) == (ids[3], 1, b"\x00\xff")
    with pytest.raises(WaitTimedOut):
        queue.take(ttl=30, timeout=0.5).open()
    assert queue.count() == 1, "the job for the year 9000 is kept"


@pytest.mark.parametrize("name", ["retried", "retried-later"])
def test_a_job_keeps_its_attempt_count(name: str, etcd: Client) -> None:
    queue = etcd.queue(name, max_attempts=3, retry_delay=0)
    with queue.take(**TAKE) as job:
        assert (job.text, job.attempts) == (name, 3)
        job.nack()
    assert (queue.count(), queue.failed.count()) == (0, 1)


def test_a_unique_job_is_not_queued_again(stored: Archive, etcd: Client) -> None:
    if stored is ARCHIVES["68782b6"]:
        skip_as_not_applicable("this release had no unique jobs")
    queue = etcd.queue("unique")
    assert queue.put("report", dedup_key="user-1") == stored.expected["unique_id"]
    assert queue.count() == 1


def test_dead_letter_jobs_can_be_requeued(stored: Archive, etcd: Client) -> None:
    queue = etcd.queue("mails")
    assert (queue.count(), queue.failed.count()) == (0, 2)
    failures = []
    for _ in range(2):
        with queue.failed.take(**TAKE) as job:
            failures.append((job.id, job.failed_after, job.last_error))
            job.requeue()
    first, second = stored.expected["failed_ids"]
    assert failures == [
        (first, 2, "ConnectionError: attempt 2 was refused"),
        (second, 1, "no such user"),
    ]
    with queue.take(**TAKE) as job:
        assert (job.json(), job.attempts) == ({"to": "team@example.org"}, 1)


def test_a_crashed_worker_holds_its_job_until_its_lease_ends(stored: Archive, etcd: Client) -> None:
    queue = etcd.queue("orphans")
    with pytest.raises(WaitTimedOut):
        queue.take(ttl=30, timeout=0.5).open()
    (lease,) = [
        row[-1] for row in stored.expected["keys"] if row[0].startswith("orphans.queue/claims/")
    ]
    etcd.leases.revoke(lease)
    with queue.take(**TAKE) as job:
        assert (job.text, job.attempts) == ("half done", 2)


def test_once_skips_completed_periods(etcd: Client) -> None:
    runs: list[object] = []
    assert not etcd.once("report", runs.append, period="2001-09-09")
    assert not etcd.once("invoice", runs.append, every="month", period="2001-09")
    assert etcd.once("report", runs.append, period="2001-09-10")
    assert len(runs) == 1


def test_a_lock_is_still_held(etcd: Client) -> None:
    lock = etcd.lock("door", ttl=30)
    assert lock.holder().text == "crashed"
    assert not lock.acquire(blocking=False)


def test_an_election_keeps_its_leader(etcd: Client) -> None:
    assert etcd.election("boss").leader().text == "crashed"


def test_services_are_discovered(etcd: Client) -> None:
    with etcd.services("web") as web:
        assert instances_of(web) == WEB_INSTANCES
    with etcd.services("api", layout=KratosLayout()) as api:
        assert [(each.address, each.weight) for each in api.instances] == [("192.0.2.9:9000", 2)]


def test_revoking_a_lease_deletes_its_keys(stored: Archive, etcd: Client) -> None:
    assert etcd.count("leased/", prefix=True) == 2
    etcd.leases.revoke(stored.expected["lease"])
    assert etcd.count("leased/", prefix=True) == 0


def test_a_canary_continues_and_can_be_promoted_and_rolled_back(
    stored: Archive, etcd: Client
) -> None:
    releases = etcd.releases("billing", env="prod")
    assert describe(releases.history(), stored.expected["history"]) == stored.expected["history"]
    assert describe(releases.trials(), stored.expected["trials"]) == stored.expected["trials"]
    (ended,) = releases.get(3).ended_trials
    assert (ended.release, dict(ended.labels), ended.percent) == (2, {"zone": "b"}, 25)
    assert releases.current().number == 3

    options = {"env": "prod", "labels": {"zone": "a"}, "resolve": str, "report": False}
    for instance in (f"web-{number}" for number in range(12)):
        with etcd.settings("billing", instance=instance, **options) as settings:
            expected = 40 if instance in stored.expected["on_trial"] else 30
            assert settings.current.db.pool_size == expected, instance

    releases.promote(4, based_on=3)
    assert releases.current().values["db"]["pool_size"] == 40
    assert not releases.trials()
    rolled_back = releases.rollback(1, author="oncall")
    assert (rolled_back.number, rolled_back.values["db"]["pool_size"]) == (5, 10)


@pytest.mark.filterwarnings("ignore:health_aware ignores removed options:FutureWarning")
def test_a_client_runs_with_the_toml_configuration(data: Path, endpoint: str) -> None:
    with Client.from_toml(data / "files" / "client.toml", endpoints=[endpoint]) as clerk:
        clerk.put("shop/toml", "works")
        assert clerk.get("shop/toml").text == "works"
