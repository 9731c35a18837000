"""Fixtures for the CLI tests."""

from tests.support.cli.fixtures import guarded_etcd, pinwheel

__all__ = ["guarded_etcd", "pinwheel"]
