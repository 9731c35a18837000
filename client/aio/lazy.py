"""The names in the client's signatures that are imported on first use, as in ``lazy.Lock``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...lazy import lazy_attributes

if TYPE_CHECKING:
    from ..streams.watch import WatchFilter as WatchFilter
    from .auth import AsyncAuth as AsyncAuth
    from .lease import AsyncLease as AsyncLease
    from .lease import AsyncLeases as AsyncLeases
    from .maintenance import AsyncMaintenance as AsyncMaintenance
    from .members import AsyncMembers as AsyncMembers
    from .watch import AsyncWatch as AsyncWatch
else:
    __getattr__, __dir__ = lazy_attributes(
        __name__,
        {
            "WatchFilter": "..streams.watch",
            "AsyncAuth": ".auth",
            "AsyncLease": ".lease",
            "AsyncLeases": ".lease",
            "AsyncMaintenance": ".maintenance",
            "AsyncMembers": ".members",
            "AsyncWatch": ".watch",
        },
    )
