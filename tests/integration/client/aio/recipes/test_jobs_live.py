"""Delays, retries and failed jobs, with both clients and both servers."""

import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from etcd_pinwheel import Client, InvalidArgument, WaitTimedOut
from etcd_pinwheel.client.recipes.job_rules import MAX_SCHEDULED_BYTES, WORKER_LOST
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
SHORT = 0.05

KILLED_WORKER = """
import os, signal, sys
from etcd_pinwheel import Client

with Client(sys.argv[1]) as etcd, etcd.queue("jobs", max_attempts=2).take(ttl=60):
    os.kill(os.getpid(), signal.SIGKILL)
"""


def test_a_job_is_retried_dead_lettered_and_requeued(etcd: Any, direct: Client) -> None:
    queue = etcd.namespace("shop/").queue("jobs", max_attempts=2, retry_delay=SHORT)
    job_id = queue.put({"to": "é"})
    for attempt in (1, 2):
        with pytest.raises(KeyError), queue.take(ttl=60, timeout=WAIT_SECONDS) as job:
            raise KeyError(job.attempts == attempt)
    assert (queue.count(), queue.failed.count()) == (0, 1)
    with queue.failed.take(ttl=60, timeout=WAIT_SECONDS) as job:
        assert (job.id, job.failed_after, job.last_error) == (job_id, 2, "KeyError: True")
        job.requeue()
    with queue.take(ttl=60, timeout=WAIT_SECONDS) as job:
        assert (job.id, job.json(), job.attempts) == (job_id, {"to": "é"}, 1)
        with pytest.raises(InvalidArgument, match=r"queue\.failed"):
            job.requeue()
    assert direct.count("shop/jobs.queue/", prefix=True) == 0


def test_a_job_is_not_taken_before_it_is_due(etcd: Any, direct: Client) -> None:
    queue, soon = etcd.queue("jobs"), datetime.now(UTC) + timedelta(seconds=0.2)
    queue.put("tomorrow", delay=86400)
    queue.put_json(None, at=soon)
    with queue.take(ttl=60, timeout=WAIT_SECONDS) as job:
        assert (job.json(), datetime.now(UTC) >= soon) == (None, True)
        job.nack(delay=86400)
    with pytest.raises(WaitTimedOut):
        queue.take(ttl=60, timeout=SHORT).open()
    assert queue.count() == 2
    assert direct.count("jobs.queue/jobs/", prefix=True) == 0, "delayed jobs are under later/"


def test_a_due_job_overtakes_a_backlog(etcd: Any) -> None:
    queue = etcd.namespace("shop/").queue("jobs")
    for _ in range(17):
        queue.put("waiting", priority=1)
    due = datetime.now(UTC) + timedelta(seconds=SHORT)
    queue.put("urgent", at=due)
    etcd.queue("timer").put("", at=due)
    with etcd.queue("timer").take(ttl=60, timeout=WAIT_SECONDS), queue.take(ttl=60) as job:
        assert job.text == "urgent"


def test_the_largest_job_fits_every_state_transition(etcd: Any) -> None:
    queue, value = etcd.queue("jobs"), b"x" * MAX_SCHEDULED_BYTES
    with pytest.raises(InvalidArgument, match="at most 1,500,000 bytes"):
        queue.put(value + b"x", delay=SHORT)
    queue.put(value, delay=SHORT)
    with queue.take(ttl=60, timeout=WAIT_SECONDS) as job:
        job.fail("😀" * 5000)
    with queue.failed.take(ttl=60, timeout=WAIT_SECONDS) as job:
        assert job.value == value


@pytest.mark.slow
def test_killed_workers_use_up_the_attempts(etcd: Any, server: LocalMember, direct: Client) -> None:
    queue = etcd.queue("jobs", max_attempts=2)
    queue.put("poison")
    queue.put("next")
    for _ in range(2):
        command = [sys.executable, "-c", KILLED_WORKER, server.endpoint]
        assert subprocess.run(command, check=False, timeout=WAIT_SECONDS).returncode == -9
        (claim,) = direct.get_prefix("jobs.queue/claims/")
        direct.leases.revoke(claim.lease)  # as its expiry would
    with queue.take(ttl=60, timeout=WAIT_SECONDS) as job:
        assert job.text == "next"
    with queue.failed.take(ttl=60, timeout=WAIT_SECONDS) as job:
        assert (job.text, job.failed_after, job.last_error) == ("poison", 2, WORKER_LOST)


def test_jobs_move_once_while_connections_break(
    proxy: FaultProxy, direct: Client, connect: Callable[..., Any]
) -> None:
    etcd = connect([proxy.endpoint], reconnect_backoff_max=0.05)
    queue, seen = etcd.queue("jobs", max_attempts=2, retry_delay=0.01), []
    ids = [direct.queue("jobs").put("x") for _ in range(5)]
    with ThreadPoolExecutor(1) as pool, etcd.lease(ttl=60) as lease:
        for _ in range(10):
            with queue.take(lease=lease, timeout=WAIT_SECONDS) as job:
                seen.append((job.id, job.attempts))
                pool.submit(proxy.cut)
                job.nack()
    assert sorted(seen) == [(job_id, attempt) for job_id in ids for attempt in (1, 2)]
    assert (queue.count(), queue.failed.count()) == (0, 5)


def test_due_jobs_are_moved_within_the_limits_of_the_server() -> None:
    with LocalMember("--max-txn-ops=8") as member, Client(member.endpoint) as etcd:
        queue = etcd.queue("jobs")
        for number in range(10):
            etcd.put(f"jobs.queue/later/{1:015}-{number}", str(number))
        with queue.take(ttl=60, timeout=WAIT_SECONDS) as job:
            assert job.text == "0"
        assert etcd.count("jobs.queue/jobs/", prefix=True) == 9


def test_a_stray_key_is_not_a_job(direct: Client) -> None:
    direct.put("jobs.queue/later/1798253528", "typed by hand")
    with pytest.raises(WaitTimedOut):
        direct.queue("jobs").take(ttl=60, timeout=SHORT).open()


def test_a_job_that_is_done_cannot_fail(direct: Client) -> None:
    queue = direct.queue("jobs")
    queue.put("x")
    with queue.take(ttl=60) as job:
        job.done()
        with pytest.raises(InvalidArgument, match="no longer holds the job"):
            job.fail("too late")


def test_a_producer_needs_no_permission_beyond_its_jobs() -> None:
    with LocalMember("--bcrypt-cost=4") as member:
        with Client(member.endpoint) as admin:
            admin.queue("jobs").put("x")
            for name in ("root", "producer"):
                admin.auth.add_role(name)
                admin.auth.add_user(name, "secret")
                admin.auth.grant_role(name, name)
            admin.auth.grant_permission("producer", "jobs.queue/jobs/", prefix=True)
            admin.auth.enable()
        with Client(member.endpoint, username="producer", password="secret") as producer:
            assert producer.queue("jobs").count() == 1
