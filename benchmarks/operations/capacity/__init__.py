"""Throughput of a single member, by workload and fsync latency."""
