"""Fixtures for the tests of commands that run under a lock."""

from tests.support.cli.locked_commands import scripts

__all__ = ["scripts"]
