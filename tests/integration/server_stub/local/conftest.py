"""Fixtures for the tests of local members and clusters."""

from tests.support.async_plugins import run_pytest
from tests.support.server_stub.local_fixtures import (
    _no_process_is_left,
    echo,
    etcd_binary,
    member_kind,
    start,
)

__all__ = ["_no_process_is_left", "echo", "etcd_binary", "member_kind", "run_pytest", "start"]
