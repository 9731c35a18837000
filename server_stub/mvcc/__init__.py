"""The MVCC store: an in-memory key index over a persistent B+tree of revisions.

Start with :mod:`.store`, which builds on :mod:`.index`, :mod:`.key_index` and :mod:`.backend`. The
terms come from etcd's data model. All code in this package is synchronous and deterministic.
"""
