"""The leases of recipes, and the checks of the claims on them."""

from collections.abc import Awaitable, Callable

from ...core.claim_checks import HeldKey
from ...core.service_base import whole_core
from ...lease.opening import open_until_known
from ...results import KeyValue
from ..late_releases import AsyncLateReleases
from ..lease import AsyncLease, AsyncLeases
from . import AsyncRecipeCore


def leases_of(core: AsyncRecipeCore) -> AsyncLeases:
    """Create the API for lease calls by ID."""
    return AsyncLeases(whole_core(core))


def dedicated_lease(core: AsyncRecipeCore, ttl: int) -> AsyncLease:
    """Create the lease of one claim. Opening it repeats a grant whose outcome is unknown."""
    whole = whole_core(core)
    return AsyncLease(whole, open_until_known(whole.caller, ttl))


async def release_late(
    core: AsyncRecipeCore, release: Callable[[AsyncRecipeCore], Awaitable[None]]
) -> None:
    """Run a release for a client that may have closed, on a new connection."""
    closed = whole_core(core)
    await AsyncLateReleases.of(closed).run(closed, lambda fresh: release(AsyncRecipeCore(fresh)))


class ClaimCheck:
    """The periodic reads that verify a held claim's key (core/claim_checks.py)."""

    def __init__(
        self,
        core: AsyncRecipeCore,
        own: KeyValue,
        ttl_seconds: int,
        on_missing: Callable[[], None],
        on_unverified: Callable[[Exception | None], None],
    ) -> None:
        whole = whole_core(core)
        caller, self._checks = whole.caller, whole.claim_checks()
        self.full_key = caller.full_key(own.key)
        self._held = HeldKey(
            self.full_key,
            own.create_revision,
            ttl_seconds,
            caller.options.metadata,
            caller.hook_context(),
            on_missing,
            on_unverified,
        )

    def start(self) -> None:
        self._checks.add(self._held)

    def stop(self) -> None:
        self._checks.remove(self._held)
