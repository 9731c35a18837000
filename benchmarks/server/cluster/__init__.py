"""Throughput and latency of a three-member cluster: the bundled server versus etcd."""
