"""The scenario files that 9e49142 printed or documented still describe the same runs."""

import json
from dataclasses import asdict

import pytest

from etcd_pinwheel.benchmarks.failover.scenario_file import read_scenario
from tests.support.paths import PROMISES

FILES = json.loads((PROMISES / "scenarios-9e49142.json").read_text())


def released_part(value, released):
    """Drop the fields that were added after the release."""
    if isinstance(released, dict):
        return {name: released_part(value[name], each) for name, each in released.items()}
    if isinstance(released, list):
        return [released_part(*pair) for pair in zip(value, released, strict=True)]
    return value


@pytest.mark.parametrize("name", FILES)
def test_a_scenario_file_is_read_as_in_its_release(name, tmp_path):
    path, expected = tmp_path / name, FILES[name]["read"]
    path.write_text(FILES[name]["text"], "utf-8")
    assert released_part(asdict(read_scenario(path)), expected) == expected
