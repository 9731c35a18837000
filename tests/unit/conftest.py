"""Unit tests need only the ``test`` extra, and start no server process."""

from tests.support.no_tools import no_coverage_in_children, no_outside_programs

__all__ = ["no_coverage_in_children", "no_outside_programs"]
