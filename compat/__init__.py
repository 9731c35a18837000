"""Compatibility layers that implement other clients' APIs on top of ``Client``."""
