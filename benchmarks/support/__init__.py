"""Code that the benchmarks share and that needs a checkout."""
