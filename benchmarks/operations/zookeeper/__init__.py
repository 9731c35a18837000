"""etcd with this client versus ZooKeeper with kazoo."""
