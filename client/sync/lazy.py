# Generated from client/aio/lazy.py by client/regenerate.py: edit that file instead.
"""The classes and functions that the client's methods use, each imported on first use.

Most applications need few of them. Annotations refer to them as ``lazy.Name``, which
``typing.get_type_hints`` can resolve.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...base.lazy import lazy_attributes

if TYPE_CHECKING:
    from grpc import ChannelCredentials as ChannelCredentials

    from ..bulk_results import DeleteManyResult as DeleteManyResult
    from ..bulk_results import GetManyResult as GetManyResult
    from ..bulk_results import PutManyResult as PutManyResult
    from ..operations.stm import Isolation as Isolation
    from ..recipes.discovery.layouts import Layout as Layout
    from ..recipes.lock_queue import LockQueue as LockQueue
    from ..recipes.lock_queue import prefix_of as prefix_of
    from ..recipes.mirroring.decoding import As as As
    from ..recipes.mirroring.progress import MirrorProgress as MirrorProgress
    from ..recipes.mirroring.progress import progress_key as progress_key
    from ..recipes.periods import Every as Every
    from ..streams.watch import WatchFilter as WatchFilter
    from .auth import Auth as Auth
    from .drivers.service_channel import ServiceChannel as ServiceChannel
    from .election import Election as Election
    from .lease import Lease as Lease
    from .lease import Leases as Leases
    from .lock import Leadership as Leadership
    from .lock import Lock as Lock
    from .maintenance import Maintenance as Maintenance
    from .members import Members as Members
    from .recipes.barrier import Barrier as Barrier
    from .recipes.barrier import DoubleBarrier as DoubleBarrier
    from .recipes.job_queue import JobQueue as JobQueue
    from .recipes.mirror import Mirror as Mirror
    from .recipes.mirror_maker import MirrorMaker as MirrorMaker
    from .recipes.party import Party as Party
    from .recipes.registration import Registration as Registration
    from .recipes.releases import Releases as Releases
    from .recipes.services import Services as Services
    from .recipes.settings import LiveSettings as LiveSettings
    from .recipes.settings import SettingsArguments as SettingsArguments
    from .recipes.transaction import SharedCounter as SharedCounter
    from .recipes.transaction import Transaction as Transaction
    from .recipes.transaction import transact as transact
    from .recipes.transaction import update as update
    from .watch import Watch as Watch
else:
    __getattr__, __dir__ = lazy_attributes(
        __name__,
        {
            "DeleteManyResult": "..bulk_results",
            "GetManyResult": "..bulk_results",
            "PutManyResult": "..bulk_results",
            "Isolation": "..operations.stm",
            "Layout": "..recipes.discovery.layouts",
            "LockQueue": "..recipes.lock_queue",
            "prefix_of": "..recipes.lock_queue",
            "As": "..recipes.mirroring.decoding",
            "MirrorProgress": "..recipes.mirroring.progress",
            "progress_key": "..recipes.mirroring.progress",
            "Every": "..recipes.periods",
            "WatchFilter": "..streams.watch",
            "Auth": ".auth",
            "ServiceChannel": ".drivers.service_channel",
            "Election": ".election",
            "Lease": ".lease",
            "Leases": ".lease",
            "Leadership": ".lock",
            "Lock": ".lock",
            "Maintenance": ".maintenance",
            "Members": ".members",
            "Barrier": ".recipes.barrier",
            "DoubleBarrier": ".recipes.barrier",
            "JobQueue": ".recipes.job_queue",
            "Mirror": ".recipes.mirror",
            "MirrorMaker": ".recipes.mirror_maker",
            "Party": ".recipes.party",
            "Registration": ".recipes.registration",
            "Releases": ".recipes.releases",
            "Services": ".recipes.services",
            "LiveSettings": ".recipes.settings",
            "SettingsArguments": ".recipes.settings",
            "SharedCounter": ".recipes.transaction",
            "Transaction": ".recipes.transaction",
            "transact": ".recipes.transaction",
            "update": ".recipes.transaction",
            "Watch": ".watch",
            "ChannelCredentials": "grpc",
        },
    )

__generated__ = True  # for runtime/reentrancy.py
