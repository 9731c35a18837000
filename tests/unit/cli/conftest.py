"""Fixtures for the CLI tests."""

from tests.support.cli.fixtures import pinwheel, piped

__all__ = ["pinwheel", "piped"]
