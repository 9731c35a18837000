"""A member's write-ahead log, store and snapshots, in the layout of etcd's data directory.

Start with :mod:`.data_dir`. :mod:`.wal` is the write-ahead log, and :mod:`.backend` is the store's
B+tree.
"""
