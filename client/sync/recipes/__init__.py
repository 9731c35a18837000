# Generated from client/aio/recipes/__init__.py by client/regenerate.py: edit that file instead.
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
    from ..drivers.service_channel import ServiceChannel as ServiceChannel
    from ..election import Election as Election
    from ..lock import Leadership as Leadership
    from ..lock import Lock as Lock
    from .barrier import Barrier as Barrier
    from .barrier import DoubleBarrier as DoubleBarrier
    from .job_queue import JobQueue as JobQueue
    from .mirror import Mirror as Mirror
    from .mirror_maker import MirrorMaker as MirrorMaker
    from .party import Party as Party
    from .registration import Registration as Registration
    from .releases import Releases as Releases
    from .services import Services as Services
    from .settings import LiveSettings as LiveSettings
    from .settings import SettingsArguments as SettingsArguments
    from .transaction import SharedCounter as SharedCounter
    from .transaction import Transaction as Transaction
    from .transaction import transact as transact
    from .transaction import update as update
else:
    __getattr__, __dir__ = lazy_attributes(
        __name__,
        {
            "ChannelCredentials": "grpc",
            "ServiceChannel": "..drivers.service_channel",
            "Every": "...recipes.periods",
            "As": "...recipes.mirroring.decoding",
            "MirrorProgress": "...recipes.mirroring.progress",
            "Isolation": "...operations.stm",
            "Layout": "...recipes.discovery.layouts",
            "Election": "..election",
            "Leadership": "..lock",
            "Lock": "..lock",
            "Barrier": ".barrier",
            "DoubleBarrier": ".barrier",
            "JobQueue": ".job_queue",
            "Mirror": ".mirror",
            "MirrorMaker": ".mirror_maker",
            "Party": ".party",
            "Registration": ".registration",
            "Releases": ".releases",
            "Services": ".services",
            "LiveSettings": ".settings",
            "SettingsArguments": ".settings",
            "SharedCounter": ".transaction",
            "Transaction": ".transaction",
            "transact": ".transaction",
            "update": ".transaction",
        },
    )
