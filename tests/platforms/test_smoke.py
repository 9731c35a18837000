"""The README's three main uses. The merge gate runs this file under Wine, so keep it short."""

import json
import re

import pytest

from etcd_pinwheel import Client
from tests.support.markdown import with_endpoint
from tests.support.paths import ROOT
from tests.support.terminal_programs import PINWHEEL, PYTHON, run


def first_readme_block(language):
    return re.search(rf"```{language}\n(.*?)```", (ROOT / "README.md").read_text("utf-8"), re.S)[1]


@pytest.fixture
def config_file(tmp_path):
    path = tmp_path / "etcd.toml"
    path.write_text(first_readme_block("toml"), "utf-8")
    return path


def test_the_readme_example(tmp_path, etcd_member):
    code = with_endpoint(first_readme_block("python"), etcd_member.endpoint)
    assert etcd_member.endpoint in code, "the example would connect to another host"
    lines = run(*PYTHON, code, cwd=tmp_path).splitlines()
    assert {"blue", "b'green'", "one process at a time runs this"} <= set(lines)


def test_a_toml_file_selects_the_policy(config_file, etcd_member):
    with Client(etcd_member.endpoint, config=config_file, timeout=60) as etcd:
        etcd.put("color", "blue")
        assert etcd.get("color").text == "blue"
        assert etcd.config.balancer == "round_robin"


@pytest.mark.timeout(300)
def test_the_failover_benchmark_has_a_clean_audit(config_file, tmp_path):
    options = ("--fault=hang", "--balancer=round_robin", "--config", config_file, "--output=out")
    output = run(PINWHEEL, "bench", "failover", *options, cwd=tmp_path)
    assert "0 lost, 0 duplicated; 0 stale reads; 0 lost" in " ".join(output.split())
    (result,) = json.loads((tmp_path / "out/results.json").read_bytes())["runs"]
    assert result["audit"]["acknowledged"] > 0
    assert any(error for *_, error, _ in result["calls"]), "the follower did not hang"
    assert "<svg" in (tmp_path / "out/failover.svg").read_text("utf-8")
