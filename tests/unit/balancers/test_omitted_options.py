"""An omitted option of health_aware is a plain number, but differs from an explicit one."""

import copy
import pickle
from dataclasses import asdict, replace

import pytest

from etcd_pinwheel.balancers import CheckQuorum, HealthAwareOptions, Probe, StreamsChanged
from tests.support.balancers.routing import B, Routing

EXPLICIT = {"probe_interval": 20.0, "stream_check_interval": 2.25}
COPIES = {
    "itself": lambda options: options,
    "copy": copy.copy,
    "deepcopy": copy.deepcopy,
    "pickle": lambda options: pickle.loads(pickle.dumps(options)),
    "replace": replace,
    "asdict": lambda options: HealthAwareOptions.of(asdict(options)),
}


def idle_load(options):
    """Return the number of an idle client's probes, and of a watching client's quorum checks."""
    values = {name: getattr(options, name) for name in EXPLICIT}
    idle, watching = Routing(**values), Routing(**values)
    watching.report(StreamsChanged(B, 1))
    idle.run(300)
    watching.run(60)
    return len(idle.times_of(Probe)), len(watching.times_of(CheckQuorum))


@pytest.mark.parametrize("copied", COPIES.values(), ids=COPIES)
def test_omitted_intervals_cost_less_than_the_same_explicit_ones(copied):
    omitted, explicit = copied(HealthAwareOptions()), copied(HealthAwareOptions(**EXPLICIT))
    assert omitted == explicit
    assert all(
        few < many for few, many in zip(idle_load(omitted), idle_load(explicit), strict=True)
    )
