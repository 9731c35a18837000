"""The objects behind a client and its views: their assembly and their shared state."""
