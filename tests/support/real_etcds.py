"""The real etcd releases that tests compare with. Importing this module needs none of them."""

import pytest

from benchmarks.support import real_etcd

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


def is_etcd_before(server_kind, version):
    """Return whether the server under test is a real etcd that is older than ``version``."""
    return server_kind == "etcd" and not CURRENT.is_since(version)


def progress_interval_flag(server_kind, interval):
    """Return the flag for the interval of watch progress notifications, which 3.6 renamed."""
    prefix = "experimental-" if is_etcd_before(server_kind, "3.6") else ""
    return f"--{prefix}watch-progress-notify-interval={interval}"


def release(name):
    """Return an etcd release such as "3.6", or skip the test if it is not installed."""
    try:
        return real_etcd.release(name)
    except LookupError as error:
        pytest.skip(str(error))
