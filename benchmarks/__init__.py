"""Benchmarks, with one module or package per topic. The results are in docs/benchmarks/."""
