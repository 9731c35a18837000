"""The page about Celery, in a worker with a pool of forked processes and a folder as its broker."""

import signal
import subprocess
from collections.abc import Callable, Iterator

import pytest
from celery import Celery

from etcd_pinwheel import Client
from tests.support.frameworks.pages import Page
from tests.support.frameworks.programs import WAIT_SECONDS, Shell
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

PAGE = Page("celery")
WORK = '''
def write_export(customer):
    """Say that it has begun, and end when the test writes to the customer's pipe."""
    from tasks import etcd

    etcd.put(f"left-open/{customer}", "", lease=etcd.lease(ttl=60).open())  # until close()
    print(f"exporting {customer}")
    with open(customer) as pipe:
        return pipe.read()
'''


@pytest.fixture
def export(shell: Shell) -> Iterator[Callable[[str], object]]:
    """Set the broker from outside; return what sends the page's task."""
    queue, outbox = shell.folder / "queue", shell.folder / "outbox"
    queue.mkdir()
    outbox.mkdir()
    options = {
        **dict.fromkeys(("data_folder_in", "data_folder_out"), str(queue)),
        "control_folder": str(shell.folder / "control"),
        "polling_interval": 0.05,
    }
    (shell.folder / "outside.py").write_text(f"broker_transport_options = {options!r}\n")
    shell.environ |= {"CELERY_BROKER_URL": "filesystem://", "CELERY_CONFIG_MODULE": "outside"}
    with Celery(broker="filesystem://", set_as_current=False, fixups=[]) as sender:
        sender.conf.broker_transport_options = options | {"data_folder_out": str(outbox)}

        def send(customer: str) -> None:
            # kombu creates a message file before it writes it, and an empty one crashes the worker
            sender.send_task("tasks.export", [customer])
            (message,) = outbox.iterdir()
            message.rename(queue / message.name)

        yield send


@pytest.fixture
def worker(shell: Shell, export: Callable[[str], object]) -> Iterator[subprocess.Popen[bytes]]:
    """A worker that is in the middle of Ann's export."""
    PAGE.write_files(shell.folder)
    (shell.folder / "shop.py").write_text(WORK)
    shell.run("mkfifo ann && echo 'for Bob' > bob")
    export("ann")
    with shell.start(PAGE.command("celery --app")) as process:
        eventually(lambda: "exporting ann" in shell.log, WAIT_SECONDS)
        yield process


def test_a_task_runs_to_completion_on_one_worker_at_a_time(
    shell: Shell, etcd: Client, worker: subprocess.Popen[bytes], export: Callable[[str], object]
) -> None:
    export("ann")
    eventually(lambda: "'already running'" in shell.log, WAIT_SECONDS)
    export("bob")
    eventually(lambda: "for Bob" in shell.log, WAIT_SECONDS)
    worker.terminate()
    eventually(lambda: "Warm shutdown" in shell.log, WAIT_SECONDS)
    assert etcd.count("exports/ann/", prefix=True) == 1
    shell.run("echo 'for Ann' > ann")
    assert worker.wait(WAIT_SECONDS) == 0
    assert "for Ann" in shell.log
    assert shell.log.count("exporting ann") == 1
    assert etcd.count("", prefix=True) == 0
    shell.assert_no_complaints()


def test_a_cold_shutdown_releases_the_lock(etcd: Client, worker: subprocess.Popen[bytes]) -> None:
    assert etcd.count("exports/ann/", prefix=True) == 1
    worker.send_signal(signal.SIGQUIT)
    # Its end is not awaited: the pool hangs if it has killed a process that held its queue's lock.
    # The task's other lease lives longer than this waits, so it is not gone by expiring
    eventually(lambda: etcd.count("", prefix=True) == 0, WAIT_SECONDS / 2)
