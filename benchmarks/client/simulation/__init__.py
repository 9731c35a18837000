"""Benchmarks of the deterministic simulation."""
