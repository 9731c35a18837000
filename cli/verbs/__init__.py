"""The etcdctl-compatible commands, with the same flags, output and exit codes."""
