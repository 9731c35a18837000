"""Fixtures for the CLI tests."""

import pytest

from tests.support.cli.fixtures import guarded_etcd, pinwheel

__all__ = ["guarded_etcd", "pinwheel"]


@pytest.fixture(autouse=True)
def default_transport(own_transport):
    """Ignore a run's choice of grpcio, because these tests expect the default error messages."""
