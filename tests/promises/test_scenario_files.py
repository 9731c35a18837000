"""The scenario files that a release printed or documented still describe the same runs.

A release records only the files that no earlier one had.
"""

import json
from dataclasses import asdict

import pytest

from etcd_pinwheel.benchmarks.failover.scenario_file import read_scenario
from tests.support.paths import PROMISES

FILES = [
    pytest.param(name, file, id=f"{path.stem}-{name}")
    for path in sorted(PROMISES.glob("scenarios-*.json"))
    for name, file in json.loads(path.read_text()).items()
]


def released_part(value, released):
    """Drop the fields that were added after the release."""
    if isinstance(released, dict):
        return {name: released_part(value[name], each) for name, each in released.items()}
    if isinstance(released, list):
        return [released_part(*pair) for pair in zip(value, released, strict=True)]
    return value


@pytest.mark.parametrize(("name", "file"), FILES)
def test_a_scenario_file_is_read_as_in_its_release(name, file, tmp_path):
    path, expected = tmp_path / name, file["read"]
    path.write_text(file["text"], "utf-8")
    assert released_part(asdict(read_scenario(path)), expected) == expected
