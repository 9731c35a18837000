"""The built-in HTTP/2 transport versus grpcio: startup, memory and unknown write outcomes."""
