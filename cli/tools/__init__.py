"""Commands that have no etcdctl equivalent."""
