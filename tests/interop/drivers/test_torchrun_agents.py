"""Real agents of torchrun, with the program and the command of the page."""

import re
import shlex
import subprocess
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import psutil
import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember
from tests.support.drivers import pages, torch_environment
from tests.support.plugins.builds import prebuilt
from tests.support.real_etcds import ETCD, release
from tests.support.waiting import eventually

pytestmark = [
    pytest.mark.process,
    pytest.mark.real_etcd,
    pytest.mark.timeout(600),
]

WAIT_SECONDS = 90
HEARTBEATS = "--rdzv-conf=keep_alive_interval=2,keep_alive_max_attempt=7"
"""The page's interval. With three attempts, a slow election makes live agents count as dead."""
TRAINING = re.compile(r"^rank (\d) of 2 trains in process (\d+)$", re.MULTILINE)


@prebuilt
def torch_programs(_directory):
    try:
        return torch_environment.programs()
    except torch_environment.TorchUnavailable as error:
        pytest.skip(str(error))


@pytest.fixture(scope="module")
def variables(torch_programs) -> dict[str, str]:
    return torch_environment.variables(torch_programs)


class Worker(NamedTuple):
    rank: int
    pid: int


class Agent:
    """One torchrun, with one worker at a time."""

    def __init__(self, command: list[str], log: Path, variables: dict[str, str]) -> None:
        self._log = log
        with log.open("w") as output:
            self.process = psutil.Popen(
                command, cwd=log.parent, env=variables, stdout=output, stderr=subprocess.STDOUT
            )

    @property
    def output(self) -> str:
        return self._log.read_text()

    @property
    def workers(self) -> list[Worker]:
        """Those that have begun to train, so far."""
        return [Worker(int(rank), int(pid)) for rank, pid in TRAINING.findall(self.output)]

    def kill(self) -> None:
        """End it and its worker at once, as the loss of its machine does."""
        if self.process.poll() is None:
            self.process.suspend()  # or it might start another worker meanwhile
            for each in (*self.process.children(recursive=True), self.process):
                with suppress(psutil.NoSuchProcess):
                    each.kill()
        self.process.wait()


Launch = Callable[..., Agent]


@pytest.fixture
def launch(tmp_path: Path, variables: dict[str, str]) -> Iterator[Launch]:
    """Runs the page's command, with some of its flags replaced."""
    program = pages.block("torchrun", "python", [])
    (tmp_path / program.partition("\n")[0].removeprefix("# ")).write_text(program)
    agents: list[Agent] = []

    def launch(endpoints: list[str], *flags: str) -> Agent:
        line = pages.block("torchrun", "sh", endpoints).replace("\\\n", "")
        *command, script = shlex.split(line)
        log = tmp_path / f"agent-{len(agents)}.log"
        agents.append(Agent([*command, *flags, script], log, variables))
        return agents[-1]

    yield launch
    for agent in agents:
        agent.kill()
        print(agent.output)  # shown if the test has failed


def next_round(*agents: Agent, after: list[Worker] | None = None) -> list[Worker]:
    """Wait until each agent has a new worker, and return these."""

    def are_new() -> bool:
        assert all(agent.process.poll() is None for agent in agents)
        return all(agent.workers and agent.workers[-1] not in (after or []) for agent in agents)

    eventually(are_new, WAIT_SECONDS)
    workers = [agent.workers[-1] for agent in agents]
    assert sorted(worker.rank for worker in workers) == [0, 1]
    return workers


def test_a_job_survives_losing_a_member_a_worker_and_an_agent(
    launch: Launch, tmp_path: Path
) -> None:
    with (
        LocalCluster("--unsafe-no-fsync", binary=ETCD) as cluster,
        Client(cluster.endpoints) as etcd,
    ):

        def state_revision() -> int:
            return etcd.range("torchrun/jobs/job-42/state", timeout=30)[0].mod_revision

        agents = [launch(cluster.endpoints, HEARTBEATS) for _ in range(2)]
        workers = next_round(*agents)

        cluster.wait_for_leader().kill()  # and it stays dead
        revision = state_revision()
        eventually(lambda: state_revision() > revision, WAIT_SECONDS, message="no heartbeat")
        assert [agent.workers for agent in agents] == [[worker] for worker in workers]

        psutil.Process(workers[0].pid).kill()
        workers = next_round(*agents, after=workers)

        # Rank 0 stays: it is the one that has to tell the newcomer its address
        survivor, victim = sorted(agents, key=lambda agent: agent.workers[-1].rank)
        victim.kill()
        agents = [survivor, launch(cluster.endpoints, HEARTBEATS)]
        next_round(*agents, after=workers)

        (tmp_path / "done").touch()
        assert [agent.process.wait(WAIT_SECONDS) for agent in agents] == [0, 0]
        assert not any("exit barrier" in agent.output for agent in agents)
        keys = etcd.get_prefix("")
        assert keys
        assert all(kv.lease and kv.key.startswith(b"torchrun/") for kv in keys)


def test_the_store_behaves_like_a_tcp_store(variables: dict[str, str]) -> None:
    with LocalMember("--unsafe-no-fsync", binary=ETCD) as member:
        command = ["python", Path(__file__).with_name("torch_store.py"), member.endpoint]
        finished = subprocess.run(command, env=variables, capture_output=True, text=True)
    assert finished.stdout == "14 agree\n", finished.stderr


@pytest.mark.parametrize("backend", ["etcd", "etcd-v2"])
def test_torchs_own_backends_fail_since_etcd_3_6(backend: str, launch: Launch) -> None:
    with LocalMember("--unsafe-no-fsync", binary=release("3.6").etcd) as member:
        agent = launch([member.endpoint], f"--rdzv-backend={backend}")
        assert agent.process.wait(WAIT_SECONDS) == 1
    assert "404 page not found" in agent.output
