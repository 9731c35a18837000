"""The etcd client. Each operation is written once and shared by ``Client`` and ``AsyncClient``."""
