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
    from .auth import AsyncAuth as AsyncAuth
    from .drivers.service_channel import AsyncServiceChannel as AsyncServiceChannel
    from .election import AsyncElection as AsyncElection
    from .lease import AsyncLease as AsyncLease
    from .lease import AsyncLeases as AsyncLeases
    from .lock import AsyncLeadership as AsyncLeadership
    from .lock import AsyncLock as AsyncLock
    from .maintenance import AsyncMaintenance as AsyncMaintenance
    from .members import AsyncMembers as AsyncMembers
    from .recipes.barrier import AsyncBarrier as AsyncBarrier
    from .recipes.barrier import AsyncDoubleBarrier as AsyncDoubleBarrier
    from .recipes.job_queue import AsyncJobQueue as AsyncJobQueue
    from .recipes.mirror import AsyncMirror as AsyncMirror
    from .recipes.mirror_maker import AsyncMirrorMaker as AsyncMirrorMaker
    from .recipes.party import AsyncParty as AsyncParty
    from .recipes.registration import AsyncRegistration as AsyncRegistration
    from .recipes.releases import AsyncReleases as AsyncReleases
    from .recipes.services import AsyncServices as AsyncServices
    from .recipes.settings import AsyncLiveSettings as AsyncLiveSettings
    from .recipes.settings import SettingsArguments as SettingsArguments
    from .recipes.transaction import AsyncSharedCounter as AsyncSharedCounter
    from .recipes.transaction import AsyncTransaction as AsyncTransaction
    from .recipes.transaction import transact as transact
    from .recipes.transaction import update as update
    from .watch import AsyncWatch as AsyncWatch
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
            "AsyncAuth": ".auth",
            "AsyncServiceChannel": ".drivers.service_channel",
            "AsyncElection": ".election",
            "AsyncLease": ".lease",
            "AsyncLeases": ".lease",
            "AsyncLeadership": ".lock",
            "AsyncLock": ".lock",
            "AsyncMaintenance": ".maintenance",
            "AsyncMembers": ".members",
            "AsyncBarrier": ".recipes.barrier",
            "AsyncDoubleBarrier": ".recipes.barrier",
            "AsyncJobQueue": ".recipes.job_queue",
            "AsyncMirror": ".recipes.mirror",
            "AsyncMirrorMaker": ".recipes.mirror_maker",
            "AsyncParty": ".recipes.party",
            "AsyncRegistration": ".recipes.registration",
            "AsyncReleases": ".recipes.releases",
            "AsyncServices": ".recipes.services",
            "AsyncLiveSettings": ".recipes.settings",
            "SettingsArguments": ".recipes.settings",
            "AsyncSharedCounter": ".recipes.transaction",
            "AsyncTransaction": ".recipes.transaction",
            "transact": ".recipes.transaction",
            "update": ".recipes.transaction",
            "AsyncWatch": ".watch",
            "ChannelCredentials": "grpc",
        },
    )
