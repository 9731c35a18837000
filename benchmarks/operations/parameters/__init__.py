"""The effects of etcd's most important flags, on etcd and on the bundled server."""
