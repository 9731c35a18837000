"""Benchmarks of the bundled server, compared with etcd."""
