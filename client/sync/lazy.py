# Generated from client/aio/lazy.py by client/regenerate.py: edit that file.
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
    from .auth import Auth as Auth
    from .election import Election as Election
    from .lease import Lease as Lease
    from .lease import Leases as Leases
    from .lock import Leadership as Leadership
    from .lock import Lock as Lock
    from .lock import new_lock as new_lock
    from .maintenance import Maintenance as Maintenance
    from .members import Members as Members
    from .recipe_core import core_of as core_of
    from .recipes.barrier import Barrier as Barrier
    from .recipes.barrier import DoubleBarrier as DoubleBarrier
    from .recipes.barrier import new_double_barrier as new_double_barrier
    from .recipes.job_queue import JobQueue as JobQueue
    from .recipes.mirror import Mirror as Mirror
    from .recipes.mirror import new_mirror as new_mirror
    from .recipes.mirror_maker import MirrorMaker as MirrorMaker
    from .recipes.mirror_maker import new_mirror_maker as new_mirror_maker
    from .recipes.mirror_stop import stop_mirror as stop_mirror
    from .recipes.once import once as once
    from .recipes.party import Party as Party
    from .recipes.party import new_party as new_party
    from .recipes.registration import Registration as Registration
    from .recipes.registration import new_registration as new_registration
    from .recipes.releases import Releases as Releases
    from .recipes.releases import new_releases as new_releases
    from .recipes.services import Services as Services
    from .recipes.services import new_services as new_services
    from .recipes.settings import LiveSettings as LiveSettings
    from .recipes.settings import SettingsArguments as SettingsArguments
    from .recipes.settings import new_settings as new_settings
    from .recipes.transaction import SharedCounter as SharedCounter
    from .recipes.transaction import Transaction as Transaction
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
            "Auth": ".auth",
            "Election": ".election",
            "Lease": ".lease",
            "Leases": ".lease",
            "Leadership": ".lock",
            "Lock": ".lock",
            "new_lock": ".lock",
            "Maintenance": ".maintenance",
            "Members": ".members",
            "core_of": ".recipe_core",
            "Barrier": ".recipes.barrier",
            "DoubleBarrier": ".recipes.barrier",
            "new_double_barrier": ".recipes.barrier",
            "JobQueue": ".recipes.job_queue",
            "Mirror": ".recipes.mirror",
            "new_mirror": ".recipes.mirror",
            "MirrorMaker": ".recipes.mirror_maker",
            "new_mirror_maker": ".recipes.mirror_maker",
            "stop_mirror": ".recipes.mirror_stop",
            "once": ".recipes.once",
            "Party": ".recipes.party",
            "new_party": ".recipes.party",
            "Registration": ".recipes.registration",
            "new_registration": ".recipes.registration",
            "Releases": ".recipes.releases",
            "new_releases": ".recipes.releases",
            "Services": ".recipes.services",
            "new_services": ".recipes.services",
            "LiveSettings": ".recipes.settings",
            "SettingsArguments": ".recipes.settings",
            "new_settings": ".recipes.settings",
            "SharedCounter": ".recipes.transaction",
            "Transaction": ".recipes.transaction",
            "new_counter": ".recipes.transaction",
            "transact": ".recipes.transaction",
            "update": ".recipes.transaction",
        },
    )


def load_unary() -> None:
    """Load what unary calls use, because a finalizer cannot import it during shutdown."""
    services = ("Auth", "Leases", "Maintenance", "Members")
    for name in (*services, "core_of", "new_counter", "stop_mirror", "transact", "update"):
        globals()["__getattr__"](name)  # a test may have removed this module from sys.modules


__generated__ = True  # for runtime/reentrancy.py
