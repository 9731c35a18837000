"""The end of a block whose lock is lost."""

import pytest

from etcd_pinwheel import ClaimLost


def ends_with_loss(reason=None):
    """Expect ClaimLost from leaving a lock's block. Put it before the lock in the ``with``."""
    return pytest.raises(ClaimLost, match=reason and f"was lost: {reason}")
