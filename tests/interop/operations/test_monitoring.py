"""The alert rules and the dashboard of examples/monitoring fit what both servers export."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from urllib.request import urlopen

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.examples import EXAMPLES
from tests.support.paths import DATA, ROOT
from tests.support.real_etcds import ETCD

MONITORING = EXAMPLES / "monitoring"
RECORDED = sorted((DATA / "recorded-faults").glob("*.yml"))
BY_HAND = DATA / "alerts.yml"
DEBIANS_ETCD = Path("/usr/bin/etcd")
PROGRAMS = {"bundled": None, "etcd 3.5": ETCD, "etcd 3.4": DEBIANS_ETCD}
METRIC = re.compile(r"\b(?:etcd|grpc_server|os_fd|process)_[a-z_]+\b")
MEASURED_FIRST = {"etcd_network_peer_round_trip_time_seconds"}
"""Metrics that etcd exports only once it has measured them, after five seconds."""
needs_promtool = pytest.mark.skipif(
    shutil.which("promtool") is None, reason="promtool is not installed (Debian: prometheus)"
)


def expressions() -> Iterator[str]:
    """What the dashboard shows, with its variables filled in."""
    dashboard = json.loads((MONITORING / "dashboard.json").read_text())
    for panel in dashboard["panels"]:
        for target in panel["targets"]:
            yield target["expr"].replace("$__rate_interval", "1m").replace("$job", "etcd")


@pytest.mark.process
@pytest.mark.parametrize("program", PROGRAMS)
def test_every_metric_is_exported(program: str) -> None:
    binary = PROGRAMS[program]
    if binary is not None and not binary.exists():
        pytest.skip(f"{binary} is not installed")
    text = "\n".join([(MONITORING / "alerts.yml").read_text(), *expressions()])
    used = {re.sub(r"_bucket$", "", name) for name in METRIC.findall(text)}
    assert len(used) > 15
    with LocalCluster(binary=binary) as cluster, Client(cluster.endpoints) as etcd:
        etcd.put("colour", "blue")
        with urlopen(f"http://{cluster[0].endpoint}/metrics") as answer:
            exported = set(re.findall(r"^# TYPE (\w+)", answer.read().decode(), re.MULTILINE))
    assert used - exported <= MEASURED_FIRST


def test_the_dashboard_can_be_imported() -> None:
    """Its data source is a variable, and panels neither overlap nor share an id."""
    dashboard = json.loads((MONITORING / "dashboard.json").read_text())
    variables = {each["name"]: each["type"] for each in dashboard["templating"]["list"]}
    assert variables == {"datasource": "datasource", "job": "query"}
    panels = dashboard["panels"]
    assert len({panel["id"] for panel in panels}) == len(panels)
    taken = set()
    for panel in panels:
        assert panel["datasource"]["uid"] == "${datasource}"
        place = panel["gridPos"]
        assert place["x"] + place["w"] <= 24
        for x in range(place["x"], place["x"] + place["w"]):
            for y in range(place["y"], place["y"] + place["h"]):
                assert (x, y) not in taken
                taken.add((x, y))


def test_the_guide_explains_every_alert() -> None:
    page = (ROOT / "docs" / "operations" / "monitoring.md").read_text()
    alerts = re.findall(r"- alert: (\w+)", (MONITORING / "alerts.yml").read_text())
    assert re.findall(r"^\| `(Etcd\w+)` \|", page, re.MULTILINE) == alerts


@needs_promtool
def test_prometheus_accepts_the_files(tmp_path: Path) -> None:
    promtool("check", "config", str(MONITORING / "prometheus.yml"))
    rules = [{"record": f"panel:{n}", "expr": expr} for n, expr in enumerate(expressions())]
    shown = tmp_path / "dashboard.yml"  # JSON is YAML
    shown.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", str(shown))


@needs_promtool
@pytest.mark.parametrize("recording", [BY_HAND, *RECORDED], ids=lambda path: path.stem)
def test_a_fault_raises_its_alerts(recording: Path) -> None:
    promtool("test", "rules", str(recording))


def test_there_are_recordings_of_both_servers() -> None:
    servers = {path.stem.rpartition("-on-")[2] for path in RECORDED}
    assert servers == {"etcd", "bundled"}


def promtool(*arguments: str) -> None:
    ended = subprocess.run(
        ["promtool", *arguments], capture_output=True, text=True, timeout=60, check=False
    )
    assert ended.returncode == 0, ended.stdout + ended.stderr
