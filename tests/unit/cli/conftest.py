"""Fixtures for the CLI tests."""

from tests.support.cli.fixtures import pinwheel

__all__ = ["pinwheel"]
