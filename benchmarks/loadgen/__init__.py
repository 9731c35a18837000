"""The open-loop load generator behind ``pinwheel failover`` and the benchmarks.

It depends only on the standard library, so it also runs in other clients' environments.
"""
