"""``pinwheel failover --output``: the benchmark's files for a user's own cluster."""

import json

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.loadgen.stats import Call
from etcd_pinwheel.cli.program import run as pinwheel
from etcd_pinwheel.cli.tools.failover import load
from etcd_pinwheel.cli.tools.failover.files import ResultFiles
from etcd_pinwheel.client.runtime import events


@pytest.mark.timing
def test_the_files_have_the_requests_but_no_password(etcd_member, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(events, "_throttle", events._throttle)  # restored after the test
    with Client(etcd_member.endpoint) as etcd:
        etcd.auth.add_user("root", "hunter2")
        etcd.auth.grant_role("root", "root")
        etcd.auth.enable()
    access = (f"--endpoints={etcd_member.endpoint}", "--user=root:hunter2")
    options = ("--for=3s", "--writes", "-w=json", f"--output={tmp_path}")
    assert pinwheel(["failover", *access, *options], "pinwheel") == 0
    assert len(json.loads(capsys.readouterr().out)["balancers"]) == 4
    text = (tmp_path / "results.json").read_text()
    assert "hunter2" not in text
    assert [(len(run["calls"]), run["audit"]) for run in json.loads(text)["runs"]] == [
        (120, None)
    ] * 2


@pytest.mark.parametrize(("late_seconds", "label"), [(0.0, "50% failed"), (2.0, "not measured")])
def test_the_chart_covers_the_whole_run_unless_it_was_starved(tmp_path, late_seconds, label):
    plan = load.Plan(["mine"], seconds=2, rate=1, key="", writes=False)
    calls = {("mine", load.READ): [Call(0, 1, "TimedOut"), Call(1, 1.1)]}
    paths = ResultFiles(tmp_path, plan).save(load.Results(calls, [], 2, late_seconds, {"mine": 0}))
    chart = paths["Chart"].read_text("utf-8")
    assert (label in chart, "Fault begins" in chart) == (True, False)
