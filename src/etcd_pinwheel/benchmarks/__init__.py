"""The benchmarks that are installed with the package. Their source is in ``benchmarks/``."""
