"""``etcd_pinwheel.testing`` is the public home of local members and clusters."""

import inspect

from etcd_pinwheel import testing
from etcd_pinwheel.server_stub import local


def test_it_exports_everything_that_the_implementation_does():
    exported = {name: getattr(testing, name) for name in testing.__all__}
    classes = dict(inspect.getmembers(local, inspect.isclass))
    assert "LocalCluster" in classes
    assert exported.items() >= classes.items()
