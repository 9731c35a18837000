"""Fixtures for the tests of the peer protocol."""

from tests.support.server_stub.peers import new_member, pair, proxy

__all__ = ["new_member", "pair", "proxy"]
