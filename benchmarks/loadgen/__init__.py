"""The open-loop load generator behind ``pinwheel failover`` and the benchmarks."""
