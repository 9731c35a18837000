# Generated from client/aio/recipes/mirror_ttls.py by client/regenerate.py: edit that file.
"""The TTLs of a mirror's source leases, which watch events and range reads do not include."""

from collections.abc import Iterable
from typing import Final

from ...errors import LeaseNotFound
from ...operations.lease import MAX_TTL_SECONDS
from ...recipes.mirroring.copying import Write
from ..recipe_core import RecipeCore
from ..recipe_core.leases import leases_of
from .fan_out import FanOut

ENDED_TTL_SECONDS: Final = 1
"""The TTL of a lease that has ended. The mirror may never receive the deletion of its keys."""


def read_ttls(source: RecipeCore, cluster_id: int, writes: Iterable[Write]) -> dict[int, int]:
    """Return the granted TTL in seconds of each lease that the writes have.

    Nothing is cached, because an application may grant the same ID again with another TTL.
    """
    lease_ids = sorted({write.lease for write in writes if write.lease})
    if not cluster_id:  # kine cannot look up a lease, and uses the TTL as the lease's ID
        return {lease_id: min(abs(lease_id), MAX_TTL_SECONDS) for lease_id in lease_ids}
    ttls: dict[int, int] = {}

    def read(lease_id: int) -> None:
        try:
            ttls[lease_id] = (leases_of(source).time_to_live(lease_id)).granted_ttl
        except LeaseNotFound:
            ttls[lease_id] = ENDED_TTL_SECONDS

    if lease_ids:
        FanOut(lease_ids, read).run(source)
    return ttls


__generated__ = True  # for runtime/reentrancy.py
