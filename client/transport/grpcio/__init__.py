"""The grpcio transport, with drivers for threads and asyncio."""
