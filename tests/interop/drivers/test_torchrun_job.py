"""The part of torchrun's back end that needs no torch."""

import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import pytest

from etcd_pinwheel import Client, ConfigError, InvalidArgument, WaitTimedOut
from etcd_pinwheel.client.integrations.torchrun.job import Job
from etcd_pinwheel.client.integrations.torchrun.options import SETTINGS, Options
from tests.support.drivers import pages
from tests.support.drivers.lost_responses import ResponseDropper
from tests.support.drivers.secured import Secured
from tests.support.waiting import eventually

STATE = "torchrun/jobs/job/state"


class Agents:
    """Creates agents' views of a job, each with a separate client."""

    def __init__(self, endpoint: str) -> None:
        self._endpoint = endpoint
        self.clients: list[Client] = []

    def __call__(self, run_id: str = "job", at: str | None = None, **given: Any) -> Job:
        options = Options.of(at or self._endpoint, given)
        self.clients.append(Client(config=options.client))
        return Job(self.clients[-1], run_id, options)

    def close(self) -> None:
        for client in self.clients:
            client.close()


@pytest.fixture
def agent(etcd: Client, shared_endpoint: str) -> Iterator[Agents]:
    agents = Agents(shared_endpoint)
    yield agents
    agents.close()


@pytest.mark.process
def test_the_entry_point_imports_neither_torch_nor_the_client() -> None:
    program = """
import sys
from importlib.metadata import entry_points
point = entry_points(group="torchrun.handlers")["etcd-pinwheel"]
before = set(sys.modules)
assert callable(point.load()())
print(*sorted(set(sys.modules) - before))
"""
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert {name.partition(".")[0] for name in loaded} - sys.stdlib_module_names == {
        "etcd_pinwheel"
    }
    assert [name for name in loaded if name.startswith("etcd_pinwheel.client.")] == [
        "etcd_pinwheel.client.integrations",
        "etcd_pinwheel.client.integrations.torchrun",
    ]


# Options


def test_the_page_has_all_options() -> None:
    assert pages.options("torchrun") == {*SETTINGS, "ttl", "prefix", "read_timeout", "protocol"}


@pytest.mark.parametrize(
    ("endpoints", "given", "urls"),
    [
        ("", {}, ["http://127.0.0.1:2379"]),
        ("a, [::1]:1", {"join_timeout": "5"}, ["http://a:2379", "http://[::1]:1"]),
        ("a,https://b", {"protocol": "HTTPS"}, ["https://a:2379", "https://b:2379"]),
    ],
)
def test_endpoints(endpoints: str, given: dict[str, str], urls: list[str]) -> None:
    assert [each.url for each in Options.of(endpoints, given).client.endpoints] == urls


def test_torchruns_timeout_option_is_not_the_request_timeout() -> None:
    assert Options.of("a", {"timeout": 900}).client.timeout == 60


@pytest.mark.parametrize(
    ("name", "value"), [("ttl", "0"), ("ttl", "1d"), ("read_timeout", "-1"), ("protocol", "ftp")]
)
def test_a_bad_option_is_named(name: str, value: str) -> None:
    with pytest.raises(ConfigError, match=f"^{name}: .*{value}"):
        Options.of("a", {name: value})


def test_a_job_needs_an_id(agent: Agents) -> None:
    with pytest.raises(InvalidArgument, match="--rdzv-id"):
        agent("")


@pytest.mark.process
@pytest.mark.real_etcd
def test_tls_and_a_user_who_has_only_the_prefix(
    secured: Secured, agent: Agents, monkeypatch: pytest.MonkeyPatch
) -> None:
    secured.permit("team/")
    monkeypatch.setenv("ETCD_PINWHEEL_PASSWORD", secured.password)
    tls = {"ssl_cert": secured.signed.certificate_file, "ssl_cert_key": secured.signed.key_file}
    job = agent(at=secured.endpoint, prefix="team", username="driver", ca_cert=secured.ca, **tls)
    assert job.set_state(b"first", None)[1]
    assert job.add("n", 1) == 1


# The state


def test_the_state_is_set_only_with_the_current_token(agent: Agents) -> None:
    one, other = agent(), agent()
    assert one.get_state() is None
    assert one.set_state(b"never", 7) == (None, False)
    first, was_set = one.set_state(b"first", None)
    assert was_set
    assert first is not None
    assert other.set_state(b"late", None) == (first, False)
    second, was_set = other.set_state(b"second", first.token)
    assert was_set
    assert one.set_state(b"stale", first.token) == (second, False)
    assert one.get_state() == second


def test_jobs_are_isolated(agent: Agents) -> None:
    agent("a/store").set_state(b"first", None)
    job = agent("a")
    job.set("key", b"value")
    assert job.count() == 1
    assert agent("a/store", prefix="elsewhere").get_state() is None


def test_lost_responses_change_no_result(etcd: Client, agent: Agents) -> None:
    with ResponseDropper(etcd) as way, ExitStack() as stack:
        stack.callback(agent.close)
        job = agent(at=way.endpoint)
        way.lose_answer(STATE)
        assert job.set_state(b"first", None) == (job.get_state(), True)
        way.lose_answer("torchrun/jobs/job/store/n")
        assert [job.add("n", 1), job.add("n", 1)] == [1, 2]
    assert way.lost == 2


# The store; test_torchrun_agents.py compares its other rules with torch's


def test_agents_count_each_other_and_wait_for_the_last(agent: Agents) -> None:
    def arrive(job: Job) -> tuple[int, list[bytes]]:
        if (count := job.add("arrived", 1)) == 4:
            job.set("open", b"yes")
        return count, job.wait(["open", "arrived"], 30)

    with ThreadPoolExecutor(4) as pool:
        arrivals = sorted(pool.map(arrive, [agent() for _ in range(4)]))
    assert arrivals == [(count, [b"yes", b"4"]) for count in (1, 2, 3, 4)]


def test_a_wait_names_the_key_that_is_missing(agent: Agents) -> None:
    job = agent()
    job.set("there", b"")
    with pytest.raises(WaitTimedOut, match="'missing' was not set"):
        job.wait(["there", "missing"], 0.01)


# How long the keys live


def outlast(etcd: Client, seconds: int) -> None:
    """Wait until a lease that nothing renews has expired."""
    etcd.put("clock", "", lease=etcd.leases.grant(seconds).id)
    eventually(lambda: etcd.get("clock") is None)


def test_keys_live_as_long_as_any_agent_that_has_written(etcd: Client, agent: Agents) -> None:
    first, second, reader = (agent(ttl=6) for _ in range(3))
    first.set_state(b"first", None)
    second.set("key", b"value")
    agent.clients[0].close()
    outlast(etcd, 7)
    assert etcd.count("torchrun/jobs/", prefix=True) == 2
    agent.clients[1].close()
    eventually(lambda: reader.get_state() is None)
    assert reader.count() == 0


def test_a_job_restarts_after_its_lease_ends(etcd: Client, agent: Agents) -> None:
    job = agent()
    state, _ = job.set_state(b"first", None)
    assert state is not None
    etcd.leases.revoke(etcd.range(STATE)[0].lease)
    assert job.set_state(b"stale", state.token) == (None, False)
    assert job.set_state(b"anew", None)[1]
