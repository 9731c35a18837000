"""Command output: etcdctl's formats, tables, progress, messages and logs."""
