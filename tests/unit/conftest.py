"""Unit tests need only the ``test`` dependency group, and start no server process."""

from tests.support.no_tools import no_outside_programs

__all__ = ["no_outside_programs"]
