"""The recipes, and the types in their signatures.

Most applications use few recipes, so each name is imported when it is first used.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ....lazy import lazy_attributes

if TYPE_CHECKING:
    from grpc import ChannelCredentials as ChannelCredentials

    from ...operations.stm import Isolation as Isolation
    from ...recipes.discovery.layouts import Layout as Layout
    from ...recipes.mirroring.decoding import As as As
    from ...recipes.mirroring.progress import MirrorProgress as MirrorProgress
    from ...recipes.periods import Every as Every
    from ..drivers.service_channel import AsyncServiceChannel as AsyncServiceChannel
    from ..election import AsyncElection as AsyncElection
    from ..lock import AsyncLeadership as AsyncLeadership
    from ..lock import AsyncLock as AsyncLock
    from .barrier import AsyncBarrier as AsyncBarrier
    from .barrier import AsyncDoubleBarrier as AsyncDoubleBarrier
    from .job_queue import AsyncJobQueue as AsyncJobQueue
    from .mirror import AsyncMirror as AsyncMirror
    from .mirror_maker import AsyncMirrorMaker as AsyncMirrorMaker
    from .party import AsyncParty as AsyncParty
    from .registration import AsyncRegistration as AsyncRegistration
    from .releases import AsyncReleases as AsyncReleases
    from .services import AsyncServices as AsyncServices
    from .settings import AsyncLiveSettings as AsyncLiveSettings
    from .settings import SettingsArguments as SettingsArguments
    from .transaction import AsyncSharedCounter as AsyncSharedCounter
    from .transaction import AsyncTransaction as AsyncTransaction
    from .transaction import transact as transact
    from .transaction import update as update
else:
    __getattr__, __dir__ = lazy_attributes(
        __name__,
        {
            "ChannelCredentials": "grpc",
            "AsyncServiceChannel": "..drivers.service_channel",
            "Every": "...recipes.periods",
            "As": "...recipes.mirroring.decoding",
            "MirrorProgress": "...recipes.mirroring.progress",
            "Isolation": "...operations.stm",
            "Layout": "...recipes.discovery.layouts",
            "AsyncElection": "..election",
            "AsyncLeadership": "..lock",
            "AsyncLock": "..lock",
            "AsyncBarrier": ".barrier",
            "AsyncDoubleBarrier": ".barrier",
            "AsyncJobQueue": ".job_queue",
            "AsyncMirror": ".mirror",
            "AsyncMirrorMaker": ".mirror_maker",
            "AsyncParty": ".party",
            "AsyncRegistration": ".registration",
            "AsyncReleases": ".releases",
            "AsyncServices": ".services",
            "AsyncLiveSettings": ".settings",
            "SettingsArguments": ".settings",
            "AsyncSharedCounter": ".transaction",
            "AsyncTransaction": ".transaction",
            "transact": ".transaction",
            "update": ".transaction",
        },
    )
