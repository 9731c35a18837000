"""Fixtures for the tests of the client port."""

from tests.support.server_stub.listener import raw, serve, serve_factory

__all__ = ["raw", "serve", "serve_factory"]
