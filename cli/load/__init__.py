"""The load generator behind ``pinwheel check``.

workloads.py defines the workloads, writers.py runs them, processes.py splits them across processes,
stats.py collects the measurements, and verdict.py evaluates them.
"""
