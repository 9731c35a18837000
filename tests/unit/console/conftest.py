"""Fixtures for the console tests."""

from tests.support.console.fixtures import (
    console_cluster,
    etcd,
    own_notes,
    served,
    server_kind,
    shared,
)

__all__ = ["console_cluster", "etcd", "own_notes", "served", "server_kind", "shared"]
