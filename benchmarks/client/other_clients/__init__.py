"""Other projects' clients in the failover benchmark: ``python -m benchmarks failover --peers``."""
