"""Downgrade: which releases a server goes back to.

That it is enabled is a known difference, since etcd 3.5.1 does not answer (downgrade-enable).
"""

import re

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import DowngradeRequest, StatusRequest
from tests.support.lockstep.pair import Pair
from tests.support.lockstep.remote import Remote

STEPS = (
    ("VALIDATE", -2),
    ("VALIDATE", 0),
    ("VALIDATE", -1),
    ("ENABLE", -2),
)


def answers(side: Remote) -> list[str]:
    """Return the statuses of all steps, with releases relative to the server's own."""
    version = side.call(rpcs.MAINTENANCE_STATUS, StatusRequest()).reply.version
    minor = int(version.split(".")[1])
    found = []
    for action, back in STEPS:
        asked = DowngradeRequest(action=action, version=f"3.{minor + back}.0")
        status = side.call(rpcs.MAINTENANCE_DOWNGRADE, asked).status
        found.append(re.sub(r"3\.(\d+)", lambda it: f"3.{int(it[1]) - minor:+}", status))
    return found


def test_only_the_previous_release_is_accepted(pair: Pair) -> None:
    etcd, bundled = pair.on_each(answers)
    assert etcd == bundled
    assert etcd.count("OK") == 1
