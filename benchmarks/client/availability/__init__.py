"""The availability targets of the default policy, measured on a real etcd."""
