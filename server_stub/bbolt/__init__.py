"""A streaming reader and writer for bbolt, the B+tree file format of etcd's store.

A file is a sequence of pages. Two meta pages point to the root. Leaf pages hold the keys in order,
and branch pages hold the first key of each child. Each bucket is a tree whose root is a value in
the top-level tree. See :mod:`.pages`, :mod:`.writer` and :mod:`.reader`.
"""
