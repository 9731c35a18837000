"""The arguments of LocalCluster."""

import pytest

from etcd_pinwheel.testing import LocalCluster


def test_a_positional_size_is_rejected_with_the_keyword_to_use():
    with pytest.raises(TypeError, match=r"^LocalCluster\(\) flags .* pass size=5$"):
        LocalCluster(5)
