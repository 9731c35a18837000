"""Fixtures for the storage tests."""

from tests.support.server_stub.lmdb_file import lmdb_file

__all__ = ["lmdb_file"]
