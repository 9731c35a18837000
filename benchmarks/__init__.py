"""The benchmarks. ``python -m benchmarks`` lists them, and docs/benchmarks/ has the results."""
