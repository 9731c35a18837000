"""Tables, charts and the hardware description that all benchmarks share."""
