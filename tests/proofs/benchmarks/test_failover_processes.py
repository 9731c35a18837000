"""``pinwheel bench failover`` with real clusters, signals and custom policies."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil
import pytest

from tests.support.benchmarks.failover_runs import documented_scenario
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.timing]  # a stall invalidates a run

PINWHEEL = Path(sys.executable).with_name("pinwheel")
POLICIES = """
from dataclasses import replace
from etcd_pinwheel.balancers import RoundRobin
from etcd_pinwheel.client.balancing import BUILT_IN

class Chatty(RoundRobin):
    def pick(self, *arguments):
        print("picking")
        return super().pick(*arguments)

class Buggy(RoundRobin):
    def pick(self, *arguments):
        raise ZeroDivisionError("a bug in the policy")

chatty = replace(BUILT_IN["round_robin"], balancer=lambda random, _: Chatty(random))
buggy = replace(BUILT_IN["round_robin"], balancer=lambda random, _: Buggy(random))
"""


@contextmanager
def bench(place, *options, **variables):
    """Start the benchmark like a terminal's foreground job, with its own temporary directory."""
    (place / "tmp").mkdir()
    with subprocess.Popen(
        [PINWHEEL, "bench", "failover", "--output=out", *options],
        cwd=place,
        env={**os.environ, "TMPDIR": str(place / "tmp"), **variables},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        process_group=0,
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def statuses(processes):
    found = set()
    for process in processes:
        with suppress(psutil.NoSuchProcess):
            found.add(process.status())
    return found - {psutil.STATUS_ZOMBIE}


def children_during_a_hang(process):
    parent = psutil.Process(process.pid)
    # Listing children reads every process, and a hang lasts for seconds.
    eventually(
        lambda: psutil.STATUS_STOPPED in statuses(parent.children()), 100, interval_seconds=0.5
    )
    return parent.children(recursive=True)


def test_a_custom_policy_runs_next_to_a_built_in_one_and_a_broken_one(tmp_path):
    (tmp_path / "mine.py").write_text(POLICIES)
    (tmp_path / "random.py").write_text("raise SystemExit('the working directory was imported')")
    policies = ("--balancer=mine:chatty", "--balancer=pinned_multi", "--balancer=mine:buggy")
    for_production = {"ETCD_PINWHEEL_USERNAME": "app", "ETCD_PINWHEEL_CONFIG": "absent.toml"}
    with bench(tmp_path, "--fault=kill-follower", *policies, **for_production) as process:
        output = " ".join(process.communicate()[0].split())
    assert process.returncode == 1
    assert "could not measure mine:buggy" in output
    assert "ZeroDivisionError: a bug in the policy" in output
    assert 'mine.py", line 13, in pick' in output
    raw = json.loads((tmp_path / "out" / "results.json").read_text())
    assert [run["policy"] for run in raw["runs"]] == ["mine:chatty", "pinned_multi"]
    for run in raw["runs"]:
        assert run["operations"]["put"]["calls"] == run["operations"]["get"]["calls"] == 200
        assert run["audit"]["lost"] == run["audit"]["twice"] == 0
        assert run["events"]["seen"] >= run["audit"]["acknowledged"] > 0
        before = [counts for at, counts in run["sockets"] if at <= run["struck"]]
        assert sum(before[-1].values()) == 3
    assert list(raw["runs"][1]["answered"]["before"]) == [raw["runs"][1]["victim"]]
    assert not list((tmp_path / "tmp").iterdir())


def test_ctrl_c_reports_the_finished_run_and_leaves_nothing_behind(tmp_path):
    options = ("--fault=learner", "--fault=hang", "--balancer=round_robin", f"--etcd={ETCD}")
    with bench(tmp_path, *options) as process:
        children = children_during_a_hang(process)
        os.killpg(process.pid, signal.SIGINT)
        output = process.communicate()[0]
    assert process.returncode == -signal.SIGINT
    assert not statuses(children)
    assert not list((tmp_path / "tmp").iterdir())
    assert "Interrupted. 1 of 2 runs finished." in output
    assert "Traceback" not in output
    raw = json.loads((tmp_path / "out" / "results.json").read_text())
    assert (raw["server"][:7], [run["fault"] for run in raw["runs"]]) == ("etcd 3.", ["learner"])


def test_no_process_survives_if_the_benchmark_is_killed(tmp_path):
    with bench(tmp_path, "--fault=hang", "--balancer=round_robin") as process:
        children = children_during_a_hang(process)
    assert len(children) >= 4
    eventually(lambda: not statuses(children), 100, interval_seconds=0.5)


def test_a_server_that_does_not_start_is_an_error(tmp_path):
    etcd = tmp_path / "etcd"
    etcd.write_text(
        '#!/bin/sh\n[ "$1" = --version ] && exec echo "etcd Version: 3.7.0"\necho disk full; exit 1'
    )
    etcd.chmod(0o755)
    with bench(tmp_path, "--etcd=./etcd") as process:
        output = " ".join(process.communicate()[0].split())
    assert process.returncode == 1
    assert output.count("could not measure") == output.count("disk full") == 3


def finished_runs(place, *options):
    with bench(place, "--rate=20", *options) as process:
        output = process.communicate()[0]
    assert process.returncode == 0, output
    return json.loads((place / "out" / "results.json").read_text())["runs"]


@pytest.mark.timeout(400)
@pytest.mark.parametrize("server", [(), (f"--etcd={ETCD}",)], ids=["bundled", "etcd"])
def test_the_manuals_scenario_runs_with_authentication(tmp_path, server):
    path = documented_scenario("upgrade.toml", tmp_path)
    options = (f"--scenario={path}", "--auth", "--balancer=health_aware", *server)
    (run,) = finished_runs(tmp_path, *options)
    partition, *restarts = run["faults"]
    assert [each["members"] for each in restarts] == [[f"m{n}"] for n in range(1, 6)]
    assert partition["began"] < restarts[0]["began"] < restarts[-1]["ended"] < partition["ended"]
    assert list(run["answered"]["before"]) == partition["members"]
    assert len(run["answered"]["during"]) > 1


@pytest.mark.timeout(400)
def test_a_slow_disk_a_transfer_and_a_lost_quorum_take_effect_behind_a_dns_name(tmp_path):
    faults = ("--fault=slow-disk", "--fault=move-leader", "--fault=quorum-loss")
    options = ("--via=dns", "--tls", "--balancer=round_robin", "--historical")  # a 3 s timeout
    disk, transfer, quorum = finished_runs(tmp_path, *faults, *options)
    assert disk["operations"]["put"]["latency"]["during"]["p50_ms"] >= 500
    assert [each["error"] for each in transfer["faults"]] == [""]
    assert quorum["operations"]["get"]["failed"] > 0
    assert quorum["answered"]["after"]


def test_a_stalled_client_process_invalidates_its_run(tmp_path):
    with bench(tmp_path, "--fault=hang", "--balancer=round_robin") as process:
        children = children_during_a_hang(process)
        (worker,) = (each for each in children if "worker_main" in " ".join(each.cmdline()))
        worker.suspend()
        time.sleep(1.5)
        worker.resume()
        output = process.communicate()[0]
    assert "Repeating the run, because the load generator was starved" in output


@pytest.mark.parametrize("server", [(), (f"--etcd={ETCD}",)], ids=["bundled", "etcd"])
def test_a_fleet_is_counted_across_a_full_restart(tmp_path, server):
    fault = 'fault = [{kind = "restart", target = "all"}]'
    (tmp_path / "s.toml").write_text(
        f"workload = {{clients = 10, lease_ttl = 17, duration = 20}}\n{fault}"
    )
    options = ("--scenario=s.toml", "--tls", "--auth", "--balancer=round_robin", *server)
    (run,) = finished_runs(tmp_path, *options)
    served = run["fleet"]["served"]
    assert sum(at > run["struck"] for at in run["fleet"]["connections"]) >= 30
    assert min(each["rpcs"] for each in served) >= 0
    assert sum(each["logins"] for each in served if each["at"] < run["struck"]) == 0
    assert sum(each["logins"] for each in served) >= 10


def test_a_fleet_stops_early_if_one_of_its_processes_falls_behind(tmp_path):
    fault = 'fault = [{kind = "pause"}]'
    (tmp_path / "s.toml").write_text(f"workload = {{clients = 101, duration = 3000}}\n{fault}")
    with bench(tmp_path, "--scenario=s.toml", "--balancer=round_robin") as process:
        for message in ("Repeating the run, because the load generator", "Stopping, because"):
            children = children_during_a_hang(process)
            worker = next(each for each in children if "worker_main" in " ".join(each.cmdline()))
            worker.suspend()
            time.sleep(3)
            worker.resume()
            assert any(line.startswith(message) for line in process.stdout)
        output = " ".join(process.stdout.read().split())
        assert process.wait() == 1
    assert "This machine cannot run 101 clients" in output
