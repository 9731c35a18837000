"""The failover benchmark's plan, report and progress, with made-up runs instead of clusters."""

import ast
import html
import io
import json
import re
import shutil
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest
from rich.console import Console

from benchmarks.client.failover_docs import write_docs
from benchmarks.client.failover_targets import targets_plan
from benchmarks.client.other_clients.comparison import comparison_plan
from benchmarks.failover import __main__ as in_checkout
from benchmarks.support import pages
from benchmarks.support.third_party_clients import PeerUnavailable
from etcd_pinwheel import Config, ConfigError
from etcd_pinwheel.benchmarks.failover import faults, observations
from etcd_pinwheel.benchmarks.failover.benchmark import Benchmark
from etcd_pinwheel.benchmarks.failover.chart import shares
from etcd_pinwheel.benchmarks.failover.clients import PRESETS, ClientSpec
from etcd_pinwheel.benchmarks.failover.job import Job
from etcd_pinwheel.benchmarks.failover.plan import make_plan
from etcd_pinwheel.benchmarks.failover.progress import Estimate, Progress
from etcd_pinwheel.benchmarks.failover.recording import LeaseRecord, Stored, WatchEvent
from etcd_pinwheel.benchmarks.failover.results import Results
from etcd_pinwheel.benchmarks.failover.run import not_measured
from etcd_pinwheel.benchmarks.failover.timelines import typical_run
from etcd_pinwheel.benchmarks.failover.validity import Leadership, without_invalid
from etcd_pinwheel.benchmarks.failover.worker_process import WorkerFailed, WorkerProcess
from etcd_pinwheel.cli.program import run as pinwheel
from etcd_pinwheel.cli.tools.bench import failover as failover_command
from tests.support.benchmarks.failover_runs import outcome, put, steady

POLICIES = ["pinned_multi", "pinned_single", "round_robin", "health_aware"]
ONE_RUN = ("--fault=hang", "--balancer=round_robin")


def a_third_fails(fault, clients, *, repeat, **recorded):
    calls = steady(60, 20) if fault.has_requests else []
    recorded = {name: recorded[name] for name in recorded.keys() - {"binary", "seed"}}
    return Results(
        [
            outcome(calls, fault=fault.name, client=c.name, repeat=repeat, **recorded)
            for c in clients
        ]
    )


@pytest.fixture
def fake_runs(monkeypatch, tmp_path):
    """Replace the clusters with a function, and work in an empty directory."""
    monkeypatch.chdir(tmp_path)

    def use(run_fault):
        monkeypatch.setattr("etcd_pinwheel.benchmarks.failover.benchmark.run_fault", run_fault)

    use(a_third_fails)
    return use


@pytest.fixture
def bench(fake_runs, capsys):
    """Run ``pinwheel bench failover``; return the exit code and the output."""

    def run(*options):
        code = pinwheel(["bench", "failover", *options], "pinwheel")
        return code, "".join(capsys.readouterr())

    return run


def names(things):
    return [each.name for each in things]


def unwrapped(output):
    return " ".join(output.split())


# The plan


def test_the_default_compares_four_policies_under_three_faults():
    plan = make_plan()
    assert names(plan.faults) == ["hang", "partition", "kill-leader"]
    assert names(plan.clients) == POLICIES
    assert sum(plan.seconds_for(fault) for _, fault in plan.runs) < 60


def test_the_clients_differ_only_in_their_balancer():
    configs = [Config(**client.settings) for client in make_plan().clients]
    assert configs == [Config(balancer=name) for name in POLICIES]
    assert make_plan(historical=True).clients == list(PRESETS[:4])
    assert make_plan(claims=True).settings == "historical"


@pytest.mark.parametrize(
    ("options", "sizes"),
    [
        ({"faults": ["hang"]}, [4]),
        ({"faults": ["hang"], "simulate": True}, [1, 1, 1, 1]),
        ({"faults": ["rolling-restart"]}, [1, 1, 1, 1]),
        ({"faults": ["hang-load-balancer"]}, [1, 1, 1, 1]),
        ({"scenario": pages.ROOT / "examples/scenarios/hung-follower.toml"}, [1, 3]),
    ],
)
def test_policies_share_a_cluster_only_if_that_cannot_change_a_verdict(options, sizes):
    plan = make_plan(**options)
    assert [len(group) for group in plan.groups(plan.faults[0])] == sizes


def test_a_compared_fault_outlasts_the_load_and_a_claims_fault_does_not():
    assert all(each.faults[0].is_sustained for each in make_plan().faults)
    assert not any(f.is_sustained for each in make_plan(claims=True).faults for f in each.faults)


def test_the_help_lists_the_faults():
    """The list is a copy, because ``--help`` must work without the ``bench`` extra."""
    listed = failover_command.help.partition("Faults:")[2]
    assert listed.replace(",", " ").split() == [*faults.BY_NAME, "random"]


@pytest.mark.parametrize("preset", PRESETS, ids=lambda preset: preset.name)
def test_the_client_accepts_each_preset(preset):
    assert Config(**preset.settings).timeout == 3


def test_every_policy_gets_the_users_settings_but_not_their_cluster(tmp_path, monkeypatch):
    file = tmp_path / "etcd.toml"
    file.write_text(
        'endpoints = "etcds://app@prod?ca=/nowhere.pem&retry=exactly_once"\n'
        'balancer = "pinned_single"\nproxy = "http://proxy:3128"\nsync_interval = 5\n'
        "[balancer_options]\ndial_timeout_seconds = 4\n[balancers.health_aware]\nhedge_ratio = 1"
    )
    monkeypatch.setenv("ETCD_PINWHEEL_TIMEOUT", "2")
    clients = make_plan(config=file).clients
    options = [{}, {"dial_timeout_seconds": 4}, {}, {"hedge_ratio": 1}]
    assert [Config(**client.settings) for client in clients] == [
        Config(balancer=name, balancer_options=own, timeout=2, retry="exactly_once")
        for name, own in zip(POLICIES, options, strict=True)
    ]
    assert [client.name for client in clients if client.is_configured] == ["pinned_single"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--fault=flood"], "--fault: must be one of hang, partition,"),
        (["--fault=stall", "--claims"], "no claims about stall"),
        (["--balancer=roundrobin"], "must be one of health_aware,"),
        (["--balancer=nowhere:policy"], "No module named 'nowhere'"),
        (["--repeats=0"], "--repeats: must be between 1 and 100; got 0"),
        (["--etcd=/nowhere/etcd"], "must be the path of an etcd executable"),
        ([f"--etcd={sys.executable}"], "is not etcd"),
        (["--config=absent.toml"], "absent.toml: cannot be read"),
        (["--config=slow.toml"], "timeout: must be at most 300 s"),
        (["--config=slow.toml", "--claims"], "cannot be combined with --claims"),
        (["--balancer=mine:policy", "--claims"], "no claims about 'mine:policy'"),
        (["--members=10"], "--members: must be an integer from 1 to 9; got 10"),
        (
            ["--members=1"],
            "--members: 1 has no follower; choose a fault such as --fault kill-leader",
        ),
        (["--rate=nan"], "--rate: must be a number from 0.01 to 5,000"),
        (["--duration=2h"], "--duration: must be from 1 to 3,600 seconds"),
        (["--duration=2"], "at: must be less than the workload's duration of 2 s"),
        (["--write-ratio=50"], "--write-ratio: must be a number from 0 to 1"),
        (["--via=proxy"], "--via: must be one of direct, dns, load-balancer, grpc-balancer"),
        (["--via=grpc-balancer"], "grpc-balancer exists only in the simulation; add --simulate"),
        (["--rate=5000", "--duration=1h"], "per client and run exceed the limit of 500,000"),
        (["--rate=5000", "--repeats=100"], "requests exceed the limit of 5,000,000"),
        (["--rate=500", "--value-size=1000000"], "MiB of writes per run exceed the limit"),
        (["--fault=hang-idle", "--write-ratio=0", "--rate=500", "--value-size=1000000"], "MiB"),
        (["--tls", "--claims"], "--tls: cannot be combined with --claims"),
        (["--seed=1"], "--seed: requires --simulate"),
        (["--fault=random"], "--fault random: requires --simulate"),
        (["--simulate", "--fault=random", "--schedules=0"], "--schedules: must be an integer"),
        (["--simulate", "--fault=rolling-defrag"], "rolling-defrag: cannot be simulated"),
        (["--scenario=absent.toml"], "absent.toml: cannot be read"),
        (["--endpoints=a:1"], "--endpoints does not apply"),
    ],
)
def test_a_wrong_option_is_rejected_before_anything_starts(bench, monkeypatch, options, message):
    monkeypatch.setattr(sys, "path", [*sys.path])
    Path("slow.toml").write_text("timeout = inf")
    code, output = bench(*options)
    assert (code, output.startswith("Error: "), message in output) == (128, True, True), output
    assert not Path("results").exists()


@pytest.mark.real_etcd
def test_a_slow_disk_is_rejected_on_etcd():
    with pytest.raises(ConfigError, match="slow-disk: needs the bundled server"):
        plan_of("--etcd", "--fault", "slow-disk")


def test_a_printed_scenario_has_the_options_and_options_override_a_file(bench):
    Path("mine.toml").write_text(bench("--print-scenario", "--tls", "--auth", "--members=5")[1])
    code, output = bench("--scenario=mine.toml", "--print-scenario", "--tls=false", "--via=dns")
    assert code == 0
    assert 'members = 5\ntls = false\nauth = true\nvia = "dns"\n' in output


def test_a_title_is_plain_text_in_the_table_and_the_chart(bench):
    title = r"[b]<script> $\x$ 故障 and a tail that is too long for the first column"
    Path("mine.toml").write_text(f"title = '{title}'", "utf-8")
    code, output = bench("--scenario=mine.toml", "--output=out")
    assert (code, max(map(len, output.splitlines())) <= 80) == (0, True)
    assert re.search(r"^\[b\]<script>.* pinned_multi +33%", output, re.M)
    assert html.escape(title) in Path("out/failover.svg").read_text("utf-8")


def test_an_unwritable_output_is_rejected_before_anything_starts(bench):
    Path("file").touch()
    assert bench("--output=file/results") == (1, "Error: file/results: Not a directory\n")


# The report


def test_the_report_is_one_table_in_80_columns_a_chart_and_json(bench):
    code, output = bench()
    assert code == 0
    assert max(map(len, output.splitlines())) <= 80
    assert "\x1b" not in output
    assert re.findall(r"^\[(\d)/3\] .*, about \d+ s left$", output, re.M) == ["1", "2", "3"]
    assert len(re.findall(r"^Fault +Policy +requests +latency +outage$", output, re.M)) == 1
    assert re.findall(r"(\w+) +33% +3.0 s +2.1 s$", output, re.M) == POLICIES * 3
    paths = dict(re.findall(r"^(Raw results|Chart): +(.+)$", output, re.M))
    assert {*map(Path, paths.values())} == {*Path("results").glob("*/*")}

    raw = json.loads(Path(paths["Raw results"]).read_text())
    assert [row["failed_percent"] for row in raw["comparison"]] == [[pytest.approx(100 / 3)]] * 12
    assert raw["runs"][0]["calls"][0] == ["put", 2000, 3000.0, "TimedOut", "m1"]
    texts = re.findall(r">([^<>]+)</text>", Path(paths["Chart"]).read_text())
    legend = [
        "Succeeded",
        "Succeeded, but took over 250 ms",
        "Failed",
        "Fault begins",
        "Fault ends",
    ]
    assert {*legend, *POLICIES, "Hung follower", "Killed leader"} <= set(texts)
    assert texts.count("33% failed") == 12


def test_a_long_policy_name_is_plain_text_within_80_columns(fake_runs, capsys):
    name = "[bold]my_company.platform.etcd.balancing:prefer_the_local_zone"
    Benchmark(replace(make_plan(), clients=[ClientSpec(name)])).run()
    output = capsys.readouterr().out
    assert max(map(len, output.splitlines())) <= 80
    assert re.search(r"Partitioned follower +\[bold\]my_comp\S+ +33%", output)


def test_the_chart_has_the_share_of_failed_and_slow_requests_over_time():
    calls = [put(0, 0.1), put(1, 0.6, error="x"), put(2, 0.7, 0.3), put(3, 1.6)]
    assert shares(calls) == ([0, 50, 0, 0], [0, 50, 0, 0])


@pytest.mark.slow
def test_claims_come_with_an_estimate_and_details(bench):
    code, output = bench("--claims", "--fault=hang", "--fault=hang-idle", "--output=out")
    assert code == 0
    assert max(map(len, output.splitlines())) <= 80
    assert re.search(r"Estimated time: \d+ s\. \[1/2\]", unwrapped(output))
    assert "expected at least 90%, observed 33%" in unwrapped(output)
    files = {"results.json", "failover.svg", "claims.md", "hang.png", "hang-idle.png"}
    assert set(names(Path("out").iterdir())) == files


def test_nothing_measured_is_an_error_not_an_empty_table(bench, fake_runs):
    fake_runs(lambda fault, clients, repeat, **_: not_measured(fault, clients, repeat, "no\x1b[2J"))
    code, output = bench(*ONE_RUN)
    assert code == 1
    assert "Error: Hung follower: could not measure round_robin: no [2J" in output
    assert "Policy" not in output
    assert "Audit" not in output


def overloaded_runs(count, **recorded):
    """Return a stand-in for live runs, of which the first few have a starved load generator."""
    delays = iter([2.5] * count)

    def run(fault, clients, repeat, **_):
        facts = {"latest_start": delay, **recorded} if (delay := next(delays, 0)) else {}
        results = a_third_fails(fault, clients, repeat=repeat, **facts)
        return without_invalid(results, fault, Leadership("m2", "m2", "m2"))

    return run


def test_an_invalid_run_is_repeated_once(bench, fake_runs):
    fake_runs(overloaded_runs(1))
    code, output = bench(*ONE_RUN, "--output=out")
    raw = json.loads(Path("out/results.json").read_text())
    assert (code, len(raw["runs"]), len(raw["invalid"]), raw["missing"]) == (0, 1, 1, [])
    assert "Repeating the run, because the load generator was starved" in output


def test_a_run_that_stays_invalid_has_no_numbers_in_the_report_the_chart_or_json(bench, fake_runs):
    fake_runs(overloaded_runs(2))
    code, output = bench(*ONE_RUN, "--output=out")
    assert (code, "33%" in output, "--simulate" in output) == (1, False, True)
    assert "could not measure round_robin: the load generator was starved" in unwrapped(output)
    assert json.loads(Path("out/results.json").read_text())["comparison"] == []
    chart = Path("out/failover.svg").read_text()
    assert ("not measured" in chart, "% failed" in chart) == (True, False)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("valid", [0, 1])
def test_an_overloaded_benchmark_stops_after_its_first_fault_and_suggests_a_rate(
    bench, fake_runs, valid
):
    def run(fault, clients, repeat, **_):
        results = overloaded_runs(1)(fault, clients[valid:], repeat)
        results.add(a_third_fails(fault, clients[:valid], repeat=repeat))
        return results

    fake_runs(run)
    code, output = bench()
    assert (code, "[1/3]" in output, "[2/3]" in output) == (1, True, False)
    assert re.search(r"Try --rate \d+ or --simulate", unwrapped(output))


def test_repeating_an_invalid_run_does_not_hide_its_failed_audit(bench, fake_runs):
    fake_runs(overloaded_runs(1, stored={}))
    code, output = bench(*ONE_RUN)
    assert (code, "lost writes: 40" in unwrapped(output)) == (1, True)


DELIVERED = [WatchEvent(3.0, number, number + 2) for number in range(20, 60)]
INTACT = {number: Stored(1, number + 2) for number in range(20, 60)}


@pytest.mark.parametrize(
    ("recorded", "problem"),
    [
        ({"stored": {}}, "lost writes: 40"),
        ({"stored": {**INTACT, 20: Stored(2, 22)}}, "duplicated writes: 1"),
        ({"stale_reads": 3}, "stale reads: 3"),
        ({"watched": DELIVERED[:-1]}, "lost watch events: 1"),
        ({"watched": [*DELIVERED, DELIVERED[-1]]}, "duplicated watch events: 1"),
    ],
)
def test_a_failed_audit_is_an_error(bench, fake_runs, monkeypatch, recorded, problem):
    monkeypatch.setattr("etcd_pinwheel.benchmarks.failover.benchmark.draw_chart", lambda *_: None)
    fake_runs(lambda *args, **options: a_third_fails(*args, **options, **recorded))
    code, output = bench(*ONE_RUN)
    assert code == 1
    assert f"round_robin failed the audit; {problem}" in unwrapped(output)


def test_another_projects_client_does_not_fail_the_audit():
    plan = replace(make_plan(), clients=[ClientSpec("theirs", command=["theirs"])])
    results = Results([outcome(steady(10), client="theirs", stored={})])
    assert observations.problems(plan, results) == []


def test_ctrl_c_reports_and_saves_the_finished_runs(bench, fake_runs):
    def interrupted_in_the_second(fault, *args, **options):
        if fault.name != "hang":
            raise KeyboardInterrupt
        return a_third_fails(fault, *args, **options)

    fake_runs(interrupted_in_the_second)
    code, output = bench("--balancer=round_robin", "--output=out")
    assert code == 130
    assert "Interrupted. 1 of 3 runs finished." in output
    assert re.search("Hung follower +round_robin +33%", output)
    assert len(json.loads(Path("out/results.json").read_text())["runs"]) == 1
    assert Path("out/failover.svg").exists()


@pytest.mark.parametrize(
    ("run", "text"),
    [
        (outcome(steady(60)), "none failed"),
        (outcome([put(0, 3.0, 0.3)]), "none failed; 1 slow"),
        (outcome(steady(60, 60)), "60 TimedOut on the faulted member until the end"),
        (outcome(steady(60, 11)), "11 TimedOut on the faulted member in the first 1.0 s"),
        (
            outcome([put(0, 2.5, error="NoLeader", member="m2")], lease=LeaseRecord(5, 7.0)),
            "1 NoLeader on other members in the first 0.5 s; lease lost",
        ),
        (
            outcome([put(0, 2.0, error="A"), put(1, 3.0, error="B", member="m2")]),
            "1 A, 1 B (1 on the faulted member) in the first 1.0 s",
        ),
    ],
)
def test_an_explanation_follows_the_recording(run, text):
    assert observations.requests([run]) == text


def test_the_typical_repetition_is_the_median():
    results = Results([outcome(steady(60, bad), repeat=n) for n, bad in enumerate((50, 1, 20))])
    assert [each.repeat for each in typical_run(results, faults.HANG)] == [2]
    assert typical_run(results, faults.RESTART) == []


# Progress


def test_the_time_remaining_counts_down_and_adapts_to_the_machine():
    now = 0.0
    estimate = Estimate([10, 10, 20], lambda: now)
    now = 4.0
    assert estimate.remaining == 36
    now = 20.0
    assert estimate.remaining == 31, "an overdue run is never shown as finished"
    estimate.finish_run()
    assert estimate.remaining == 60


def test_a_terminal_gets_a_bar_with_the_time_remaining():
    screen = io.StringIO()
    console = Console(file=screen, force_terminal=True, force_interactive=True, markup=False)
    with Progress(console, [600, 600]).run("Hung follower"):
        pass
    assert re.search(r"━.*(20:00|19:\d\d) left \[1/2\] Hung follower", screen.getvalue())


# Workers


def worker(tmp_path, program):
    client = ClientSpec("mine", {"timeout": 0.1}, command=(sys.executable, "-c", program))
    return closing(WorkerProcess(client, Job([], "", 0.0, 0.0), tmp_path))


def test_a_worker_that_dies_is_reported(tmp_path):
    with worker(tmp_path, "import sys; sys.exit('no such thing')") as process:
        process.wait_until_ready()
        process.begin(0.0)
        with pytest.raises(WorkerFailed, match=r"exited while connecting: no such thing$"):
            process.recording()


def test_a_worker_that_hangs_is_killed(tmp_path, monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.benchmarks.failover.worker_process.GRACE_SECONDS", 0.1)
    with worker(tmp_path, "import time; print('ready', flush=True); time.sleep(100)") as process:
        process.wait_until_ready()
        process.begin(0.0)
        process.wait_until_done()
        with pytest.raises(WorkerFailed, match="hung under load"):
            process.recording()


# python -m benchmarks.failover


def plan_of(*argv):
    return in_checkout.plan_of(in_checkout.arguments(argv))


def test_the_module_accepts_the_flags_of_earlier_releases():
    assert plan_of() == make_plan()
    assert plan_of("--only", "claims") == make_plan(claims=True)
    assert (len(plan_of("--quick").faults), plan_of("--quick").checks_claims) == (4, True)
    some = plan_of("--fault", "hang", "hang-idle", "--policy", "round_robin", "exactly_once")
    assert names(some.faults) == ["hang", "hang-idle"]
    assert names(some.clients) == ["round_robin", "exactly_once"]
    assert plan_of("--every-ms", "100").every_ms == 100
    assert plan_of("--every-ms", "4000").every_ms == 4000  # below the minimum of --rate
    for invalid in ("0", "inf", "nan"):
        with pytest.raises(ConfigError, match="--every-ms"):
            plan_of("--every-ms", invalid)


@pytest.mark.real_etcd
def test_the_module_finds_the_etcd_of_the_checkout():
    assert plan_of("--etcd").server.startswith("etcd 3.")
    numbers = plan_of("--only", "numbers")
    assert numbers.server.startswith("etcd 3.")
    assert names(numbers.clients) == [*POLICIES, "exactly_once"]


@pytest.mark.slow
def test_the_module_fails_if_its_time_limit_leaves_out_a_run(fake_runs, capsys):
    assert in_checkout.main(["--at-most", "1", "--output", "out"]) == 1
    assert "time limit reached" in unwrapped(capsys.readouterr().out)
    assert len(json.loads(Path("out/calls.json").read_text())["missing"]) == 12


def test_the_worker_for_other_clients_runs_on_an_older_python_without_this_package():
    path = Path(sys.modules[comparison_plan.__module__].__file__).with_name("worker.py")
    ast.parse(source := path.read_text(), feature_version=(3, 14))
    assert "etcd_pinwheel" not in source


def test_a_client_that_cannot_be_installed_fails_with_the_reason(monkeypatch, tmp_path):
    def unavailable(_peer):
        raise PeerUnavailable("no such release")

    monkeypatch.setattr("benchmarks.support.third_party_clients.interpreter", unavailable)
    monkeypatch.setattr("benchmarks.support.third_party_clients.go_program", unavailable)
    client = comparison_plan(make_plan(), with_peers=True).clients[-1]
    assert client.name == "aetcd==1.0.0"
    with closing(WorkerProcess(client, Job([], "", 0.0, 0.0), tmp_path)) as process:
        process.wait_until_ready()
        with pytest.raises(WorkerFailed, match="no such release"):
            process.recording()


def test_results_are_written_into_the_page_and_the_readme(tmp_path):
    folder = shutil.copytree(pages.PAGES, tmp_path / "docs" / "benchmarks")
    readme = Path(shutil.copy(pages.ROOT / "README.md", tmp_path))
    on_etcd = replace(make_plan(faults=["hang"]), binary=Path("etcd"), server="etcd 9.9")
    for plan, line in (
        (on_etcd, "| `pinned_multi` | 3.0 s |"),
        (comparison_plan(on_etcd, with_peers=False), "| `exactly_once` | 33% |"),
        (make_plan(faults=["hang"], claims=True), "expected at least 90%, observed 33%"),
    ):
        benchmark = Benchmark(plan)
        benchmark.results = a_third_fails(plan.faults[0], plan.clients, repeat=0)
        assert line in write_docs(benchmark, folder).read_text()
    benchmark = Benchmark(targets_plan(on_etcd))
    benchmark.results = a_third_fails(on_etcd.faults[0], benchmark.plan.clients, repeat=0)
    assert write_docs(benchmark, folder).name == "routing.md"
    assert "etcd 9.9" in (folder / "routing.md").read_text()
    assert "etcd 9.9" in readme.read_text()
    assert "etcd 9.9" in (folder / "failover.svg").read_text()
