# Generated from client/aio/lazy.py by client/regenerate.py: edit that file instead.
"""The names in the client's signatures that are imported on first use, as in ``lazy.Lock``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...lazy import lazy_attributes

if TYPE_CHECKING:
    from ..streams.watch import WatchFilter as WatchFilter
    from .auth import Auth as Auth
    from .lease import Lease as Lease
    from .lease import Leases as Leases
    from .maintenance import Maintenance as Maintenance
    from .members import Members as Members
    from .watch import Watch as Watch
else:
    __getattr__, __dir__ = lazy_attributes(
        __name__,
        {
            "WatchFilter": "..streams.watch",
            "Auth": ".auth",
            "Lease": ".lease",
            "Leases": ".lease",
            "Maintenance": ".maintenance",
            "Members": ".members",
            "Watch": ".watch",
        },
    )
