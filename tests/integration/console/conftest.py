"""Fixtures for the console tests."""

from tests.support.console.fixtures import console_cluster, etcd, make, own_notes, served, shared

__all__ = ["console_cluster", "etcd", "make", "own_notes", "served", "shared"]
