"""Long-lived streams: watches that resume after a disconnect, and lease keep-alives.

Start with the state machines in watch_machine.py and keep_alive.py. Their base class and its rules
are in stream.py.
"""

from typing import Final

DEFAULT_BUFFER_EVENTS: Final = 4096
DEFAULT_BUFFER_BYTES: Final = 64 * 1024 * 1024
"""Both are defined here so that a signature can use them without importing the watch modules."""
