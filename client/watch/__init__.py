"""Watches that share a stream, and resume without gaps after a disconnect.

Start with the state machine in machine.py.
"""

from typing import Final

DEFAULT_BUFFER_EVENTS: Final = 4096
DEFAULT_BUFFER_BYTES: Final = 64 * 1024 * 1024
"""Both are defined here so that a signature can use them without importing the watch modules."""
