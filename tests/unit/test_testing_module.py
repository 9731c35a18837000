"""``etcd_pinwheel.testing`` is the public home of local members and clusters."""

from etcd_pinwheel import testing
from etcd_pinwheel.server_stub import local


def test_it_exports_everything_that_the_implementation_does():
    exported = {name: getattr(testing, name) for name in testing.__all__}
    assert exported.items() >= {name: getattr(local, name) for name in local._HOMES}.items()
