"""Flows, clocks, threads, and the handling of forks, signals and re-entrant calls."""
