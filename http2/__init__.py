"""HTTP/2 and gRPC's framing without I/O, for the server's front and the client's transport.

Begin with ``connection``: what both sides of a connection share. ``server`` and ``client`` add what
only one side does, and ``grpc_wire`` has gRPC's encodings on top.
"""
