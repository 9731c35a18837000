"""The services and recipes that the client's methods use, each imported on first use.

Most applications need few of them. Annotations refer to them as ``lazy.Name``, which
``typing.get_type_hints`` can resolve.
"""

from typing import TYPE_CHECKING

from ...base.lazy import lazy_attributes

if TYPE_CHECKING:
    from ..operations.stm import Isolation as Isolation
    from ..recipes.discovery.layouts import Layout as Layout
    from ..recipes.mirroring.decoding import As as As
    from ..recipes.mirroring.progress import MirrorProgress as MirrorProgress
    from ..recipes.periods import Every as Every
    from .auth import AsyncAuth as AsyncAuth
    from .election import AsyncElection as AsyncElection
    from .lease import AsyncLease as AsyncLease
    from .lease import AsyncLeases as AsyncLeases
    from .lock import AsyncLeadership as AsyncLeadership
    from .lock import AsyncLock as AsyncLock
    from .lock import new_lock as new_lock
    from .maintenance import AsyncMaintenance as AsyncMaintenance
    from .members import AsyncMembers as AsyncMembers
    from .recipe_core import core_of as core_of
    from .recipes.barrier import AsyncBarrier as AsyncBarrier
    from .recipes.barrier import AsyncDoubleBarrier as AsyncDoubleBarrier
    from .recipes.barrier import new_double_barrier as new_double_barrier
    from .recipes.job_queue import AsyncJobQueue as AsyncJobQueue
    from .recipes.mirror import AsyncMirror as AsyncMirror
    from .recipes.mirror import new_mirror as new_mirror
    from .recipes.mirror_maker import AsyncMirrorMaker as AsyncMirrorMaker
    from .recipes.mirror_maker import new_mirror_maker as new_mirror_maker
    from .recipes.mirror_stop import stop_mirror as stop_mirror
    from .recipes.once import once as once
    from .recipes.party import AsyncParty as AsyncParty
    from .recipes.party import new_party as new_party
    from .recipes.registration import AsyncRegistration as AsyncRegistration
    from .recipes.registration import new_registration as new_registration
    from .recipes.releases import AsyncReleases as AsyncReleases
    from .recipes.releases import new_releases as new_releases
    from .recipes.services import AsyncServices as AsyncServices
    from .recipes.services import new_services as new_services
    from .recipes.settings import AsyncLiveSettings as AsyncLiveSettings
    from .recipes.settings import SettingsArguments as SettingsArguments
    from .recipes.settings import new_settings as new_settings
    from .recipes.transaction import AsyncSharedCounter as AsyncSharedCounter
    from .recipes.transaction import AsyncTransaction as AsyncTransaction
    from .recipes.transaction import new_counter as new_counter
    from .recipes.transaction import transact as transact
    from .recipes.transaction import update as update
else:
    __getattr__, __dir__ = lazy_attributes(
        __name__,
        {
            "Isolation": "..operations.stm",
            "Layout": "..recipes.discovery.layouts",
            "As": "..recipes.mirroring.decoding",
            "MirrorProgress": "..recipes.mirroring.progress",
            "Every": "..recipes.periods",
            "AsyncAuth": ".auth",
            "AsyncElection": ".election",
            "AsyncLease": ".lease",
            "AsyncLeases": ".lease",
            "AsyncLeadership": ".lock",
            "AsyncLock": ".lock",
            "new_lock": ".lock",
            "AsyncMaintenance": ".maintenance",
            "AsyncMembers": ".members",
            "core_of": ".recipe_core",
            "AsyncBarrier": ".recipes.barrier",
            "AsyncDoubleBarrier": ".recipes.barrier",
            "new_double_barrier": ".recipes.barrier",
            "AsyncJobQueue": ".recipes.job_queue",
            "AsyncMirror": ".recipes.mirror",
            "new_mirror": ".recipes.mirror",
            "AsyncMirrorMaker": ".recipes.mirror_maker",
            "new_mirror_maker": ".recipes.mirror_maker",
            "stop_mirror": ".recipes.mirror_stop",
            "once": ".recipes.once",
            "AsyncParty": ".recipes.party",
            "new_party": ".recipes.party",
            "AsyncRegistration": ".recipes.registration",
            "new_registration": ".recipes.registration",
            "AsyncReleases": ".recipes.releases",
            "new_releases": ".recipes.releases",
            "AsyncServices": ".recipes.services",
            "new_services": ".recipes.services",
            "AsyncLiveSettings": ".recipes.settings",
            "SettingsArguments": ".recipes.settings",
            "new_settings": ".recipes.settings",
            "AsyncSharedCounter": ".recipes.transaction",
            "AsyncTransaction": ".recipes.transaction",
            "new_counter": ".recipes.transaction",
            "transact": ".recipes.transaction",
            "update": ".recipes.transaction",
        },
    )


def load_unary() -> None:
    """Load what unary calls use, because a finalizer cannot import it during shutdown."""
    services = ("AsyncAuth", "AsyncLeases", "AsyncMaintenance", "AsyncMembers")
    for name in (*services, "core_of", "new_counter", "stop_mirror", "transact", "update"):
        globals()["__getattr__"](name)  # a test may have removed this module from sys.modules
