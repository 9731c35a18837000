"""The TTLs of a mirror's source leases, which watch events and range reads do not include."""

import math
from collections.abc import Iterable
from typing import Final

from ...errors import ClientClosed, LeaseNotFound, WaitTimedOut
from ...operations.lease import MAX_TTL_SECONDS
from ...process.clock import monotonic
from ...recipes.mirroring.copying import Write
from ..recipe_core import AsyncRecipeCore
from ..recipe_core.leases import leases_of
from .fan_out import AsyncFanOut

ENDED_TTL_SECONDS: Final = 1
"""The TTL of a lease that has ended. The mirror may never receive the deletion of its keys."""


class AsyncTtlReader:
    """The reads of granted TTLs, which may fail without holding up replication.

    The replication worker calls :meth:`read`. Another worker retries what it missed.
    """

    def __init__(self, source: AsyncRecipeCore) -> None:
        self._source = source
        self._is_failing = False
        self._late: dict[int, int] = {}

    async def read(self, cluster_id: int, lease_ids: set[int], seconds: float) -> dict[int, int]:
        """Return the TTLs, by lease ID, that the source reports within ``seconds``.

        After a failure, this sends nothing until :meth:`retry` succeeds, so a backlog waits once.
        """
        if not cluster_id:  # kine cannot look up a lease, and uses the TTL as the lease's ID
            return {lease_id: min(abs(lease_id), MAX_TTL_SECONDS) for lease_id in lease_ids}
        ttls: dict[int, int] = {}
        if self._is_failing:
            return ttls
        try:
            await self._read_into(ttls, lease_ids, monotonic() + seconds)
        except ClientClosed:
            raise
        except Exception:  # an interceptor may raise anything, and retry() raises it if it lasts
            self._is_failing = True
        return ttls.copy()

    async def retry(self, records: Iterable[Write]) -> None:
        """Read the TTLs that some records lack, for :meth:`take_late`. Errors propagate."""
        ttls: dict[int, int] = {}
        try:
            await self._read_into(ttls, {each.lease for each in records})
        finally:
            self._late = ttls.copy()
        self._is_failing = False

    def take_late(self) -> dict[int, int]:
        """Return and forget the result of the last retry."""
        late, self._late = self._late, {}
        return late

    async def _read_into(
        self, ttls: dict[int, int], lease_ids: set[int], deadline: float = math.inf
    ) -> None:
        leases = leases_of(self._source)

        async def read(lease_id: int) -> None:
            seconds = min(deadline - monotonic(), self._source.resolve_timeout())
            if seconds <= 0:
                raise WaitTimedOut("the source did not report the TTLs of its leases in time")
            try:
                ttls[lease_id] = (await leases.time_to_live(lease_id, timeout=seconds)).granted_ttl
            except LeaseNotFound:
                ttls[lease_id] = ENDED_TTL_SECONDS

        if lease_ids:
            await AsyncFanOut(sorted(lease_ids), read).run(self._source)
