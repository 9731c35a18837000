# Generated from client/aio/lazy_kv.py by client/regenerate.py: edit that file.
"""The names that kv.py and bulk.py import on first use. lazy.py has those of the recipes."""

from typing import TYPE_CHECKING

from ...base.lazy import lazy_attributes

if TYPE_CHECKING:
    from ..bulk_results import DeleteManyResult as DeleteManyResult
    from ..bulk_results import GetManyResult as GetManyResult
    from ..bulk_results import PutManyResult as PutManyResult
    from ..streams.watch import WatchFilter as WatchFilter
    from .lease import Lease as Lease
    from .watch import Watch as Watch
else:
    __getattr__, __dir__ = lazy_attributes(
        __name__,
        {
            "DeleteManyResult": "..bulk_results",
            "GetManyResult": "..bulk_results",
            "PutManyResult": "..bulk_results",
            "WatchFilter": "..streams.watch",
            "Lease": ".lease",
            "Watch": ".watch",
        },
    )

__generated__ = True  # for runtime/reentrancy.py
