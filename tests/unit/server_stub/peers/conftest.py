"""Fixtures for the tests of the peer protocol."""

from tests.support.server_stub.peers import make, pair, proxy

__all__ = ["make", "pair", "proxy"]
