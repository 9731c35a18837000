"""HTTP/2 and gRPC's framing without I/O, for the server's listener and the client's transport.

Start with ``connection``, which both sides share. ``server`` and ``client`` add what only one side
does, and ``grpc_wire`` has gRPC's encodings.

The h2 package is not used, because a request to the server took seven times as much CPU time with
it, of which h2 and its header handling accounted for 80%. This implementation supports only what
gRPC needs. It caches decoded header blocks, sends precomputed response headers, and coalesces the
output of one event loop iteration into one write. It has its own HPACK decoder, because grpc-go
sends a different ``grpc-timeout`` with every call, which defeats the cache. The hpack package
supplies the static table and the Huffman code.
"""
