"""The built-in transport: gRPC over the package's own HTTP/2 implementation.

Start with ``session``, the sans-I/O model of a connection, and ``calls``, the calls on it.
``async_driver`` and ``thread_driver`` perform the I/O for the two clients.
"""
