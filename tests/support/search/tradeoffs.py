"""Features of ``health_aware`` that win on most schedules and lose on a few.

Disabling one shows whether it causes a violation. That is a diagnosis only, because a bug in the
feature would disappear too.

- ``holding`` loses if the quorum check has a very slow link, or the member serves only briefly.
- ``draining`` loses if open streams would delay the stop of a member that the quorum still needs.
- ``bulky_failover`` loses if all peer links are narrow, so that a copy of a write only adds load.
"""

from contextlib import ExitStack
from math import inf
from unittest import mock

from etcd_pinwheel.balancers.health_aware.leader import LeaderTracker
from etcd_pinwheel.balancers.health_aware.redial import Redialer
from etcd_pinwheel.balancers.health_aware.stream_checks import StreamChecks
from etcd_pinwheel.client.interceptors.race import Race

_retry_at = Race._retry_at


def _retry_unless_bulky(race, *args):
    return inf if race._info.is_bulky else _retry_at(race, *args)


TRADEOFFS = {
    "holding": [(LeaderTracker, "holds_writes", lambda *_: False)],
    "draining": [(StreamChecks, "going_away", lambda *_: [])],
    "bulky_failover": [
        (Redialer, "escape", lambda *_: None),
        (Race, "_retry_at", _retry_unless_bulky),
    ],
}
"""The attributes to replace, to disable each feature."""


def without(name):
    """Disable a feature until the returned context manager exits."""
    patches = ExitStack()
    for target, attribute, replacement in TRADEOFFS[name]:
        patches.enter_context(mock.patch.object(target, attribute, replacement))
    return patches
