"""All calls that depend on a leader, to a member whose two peers are down."""

import pytest

from tests.support.lockstep.comparison import Delta
from tests.support.lockstep.differences import Excuses
from tests.support.lockstep.orphan import CALLS, PAGES, STREAMS, answers


@pytest.mark.slow
def test_a_member_without_a_quorum_responds_as_etcd_does() -> None:
    assert answers().keys() == {*CALLS, *PAGES, *STREAMS}
    found = [
        Delta(f"{asked}, of a member without a quorum", etcd, bundled)
        for asked, (etcd, bundled) in answers().items()
        if etcd != bundled
    ]
    assert not list(Excuses().unexplained("behaviour", found))
