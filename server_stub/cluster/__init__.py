"""Cluster membership, with etcd's ID computation and storage format."""
