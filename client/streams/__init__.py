"""Long-lived streams: watches, which resume after a disconnect, and leases, which are kept alive.

Begin with watch_machine.py and keep_alive.py, which decide what happens; stream.py has the rules
that both follow.
"""

from typing import Final

DEFAULT_BUFFER_EVENTS: Final = 4096
"""It is defined here so that a signature can use it without importing the watch modules."""
