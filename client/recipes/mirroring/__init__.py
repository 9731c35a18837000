"""Sans-I/O logic of the watch cache and of mirroring to another cluster.

For the watch cache, start with contents.py; its I/O is in aio/recipes/mirror.py. For mirroring,
start with copying.py; its I/O is in aio/recipes/mirror_maker.py.
"""
