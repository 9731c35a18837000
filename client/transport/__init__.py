"""The transports (grpcio and the built-in HTTP/2 client) and certificate loading."""
