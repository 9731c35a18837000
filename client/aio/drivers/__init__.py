"""The parts of the client that are specific to asyncio."""
