"""The real etcd releases that tests compare with. Importing this module needs none of them."""

import pytest

from benchmarks import real_etcd

from .plugins.skips import not_applicable

try:
    CURRENT = real_etcd.newest()
except FileNotFoundError:
    CURRENT = real_etcd.build_target("3.7")
ETCD = CURRENT.etcd
ETCDCTL = CURRENT.etcdctl
ETCDUTL = CURRENT.etcdutl


def since(minor):
    """Return a marker that skips a test on etcd releases before ``minor``."""
    return not_applicable(not CURRENT.is_since(minor), f"etcd {CURRENT.version} is before {minor}")


def release(name):
    """Return an etcd release such as "3.6", or skip the test if it is not installed."""
    try:
        return real_etcd.release(name)
    except LookupError as error:
        pytest.skip(str(error))
