"""The server recognizes every flag and feature gate of real etcd releases."""

import os
import re
import shutil
import subprocess

import pytest

from etcd_pinwheel.server_stub.config.feature_gates import GATES
from etcd_pinwheel.server_stub.config.flags import BY_ANY_NAME
from tests.support.real_etcds import ETCD, since
from tests.support.server_stub.command_lines import listed_flags, outcome


@pytest.mark.real_etcd
@pytest.mark.skipif(shutil.which("etcd", path=os.defpath) is None, reason="needs Debian's etcd")
def test_every_flag_of_an_older_etcd_is_known() -> None:
    older = shutil.which("etcd", path=os.defpath)
    assert older is not None
    assert set(listed_flags(older)) <= set(BY_ANY_NAME)


@pytest.mark.real_etcd
def test_every_flag_of_a_real_etcd_is_known() -> None:
    flags = listed_flags(ETCD)
    assert set(flags) <= set(BY_ANY_NAME)
    differing = {
        name
        for name, default in flags.items()
        if default and "$" not in default and BY_ANY_NAME[name].default != default
    }
    # etcd prints the effective value of some that are empty, and 3.6 changed others' defaults.
    assert differing <= {
        "snapshot-count",
        "initial-cluster",
        "max-concurrent-streams",
        "discovery-fallback",
        "v2-deprecation",
    }
    told = {name: text for name, text in flags.items() if text and not re.search(r"\$|math", text)}
    assert outcome([f"--{name}={default}" for name, default in told.items()]) == "read"


@since("3.7")
@pytest.mark.real_etcd
def test_the_feature_gates_are_those_of_a_real_etcd() -> None:
    text = subprocess.run([ETCD, "--help"], capture_output=True, text=True).stdout
    told = re.findall(r"(\w+)=true\|false \((\w+) - default=(\w+)\)", text)
    bundled = [
        (name, gate.stage.upper(), str(gate.default).lower()) for name, gate in GATES.items()
    ]
    assert bundled == told
