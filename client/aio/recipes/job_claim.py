"""How a worker gets one job of a queue, and lets go of it. job_keys.py has the transactions."""

from __future__ import annotations

import time
from functools import partial
from random import Random
from typing import Final

from ...error_handler.backoff import BackoffSequence
from ...error_handler.retry_modes import is_temporary
from ...errors import (
    ClaimLost,
    ClientClosed,
    Compacted,
    EtcdError,
    HistoryLost,
    LeaseNotFound,
    NotSent,
    Refused,
    RequestTooLarge,
    WaitTimedOut,
)
from ...operations.txn import Txn, commit_until_known
from ...recipes.job_keys import (
    JobKeys,
    Outlook,
    Taken,
    claimed,
    is_lost,
    is_overtaken,
    new_worker_id,
)
from ...recipes.job_rules import WORKER_LOST, RetryRules
from ...results import KeyValue, TxnResult
from ...runtime import events
from ...runtime.async_waiting import shielded, sleep
from ...runtime.clock import monotonic
from ...streams.lease import open_until_known
from ...streams.watch import watch_after
from ..drivers.streams import AsyncCore
from ..kv import AsyncKV
from ..lease import AsyncLease
from ..release import retry_while
from ..watch import AsyncWatch

FIRST_JOBS: Final = 16
"""How many jobs are read at first; twice as many if all of them are taken."""
DUE_JOBS: Final = 32
"""How many due jobs are moved at once. Each takes two of a transaction's 128 operations."""
CLOCK_SECONDS: Final = 10.0
"""How often a waiting worker looks at its clock, which may be set. That takes no request."""


class AsyncJobClaim:
    """A worker's hold on one job, from the search for it until it lets go."""

    def __init__(
        self,
        core: AsyncCore,
        keys: JobKeys,
        rules: RetryRules,
        worker: bytes,
        ttl: int | None,
        lease: AsyncLease | None,
    ) -> None:
        self._core = core
        self._kv = AsyncKV(core)
        self._keys = keys
        self._rules = rules
        self._worker = worker
        self._own_ttl = ttl
        """For a lease of its own; None: it has none."""
        self.lease = lease
        self.taken: Taken | None = None
        self._withdrawal: Txn | None = None
        """What undoes its last claim; None: that has had no effect, and will have none."""

    # Getting a job

    async def take(self, deadline: float) -> None:
        """Take the first free job, or wait for one, also through an outage that begins later."""
        await self._renew_lease()
        pauses = BackoffSequence(Random())
        while self.taken is None:
            try:
                await self._withdraw_last()  # or it might hold two jobs, and know of one
                await self._renew_lease()
                outlook = await self._take_free()
                if self.taken is None:
                    await self._wait_for_free(outlook, deadline)
            except (Compacted, HistoryLost):
                pass  # read again
            except EtcdError as error:
                is_own = self._own_ttl is not None and isinstance(error, LeaseNotFound)
                if not (is_own or is_temporary(error)) or monotonic() >= deadline:
                    raise
                if is_own:
                    await self._end_lease()
                    self.lease = None
                await sleep(pauses.next_seconds())

    async def _renew_lease(self) -> None:
        """Get another lease of its own if it has none, or lost it while it waited."""
        if self._own_ttl is None:
            assert self.lease is not None
            self.lease.lost.check()
        elif self.lease is None or self.lease.lost:
            await self._end_lease()
            self.lease = None
            lease = AsyncLease(self._core, open_until_known(self._core.call, self._own_ttl))
            self.lease = await lease.open()

    async def _take_free(self) -> Outlook:
        """Take the first job that is free and due; return what it saw last."""
        now = time.time()
        outlook = await self._try_jobs(now)
        if outlook is None:
            await self._admit_due(now)
            outlook = await self._try_jobs(None)  # jobs that keep falling due must not starve it
            assert outlook is not None
        return outlook

    async def _try_jobs(self, now: float | None) -> Outlook | None:
        """Claim free jobs until it has one; None: first admit those that are due by ``now``."""
        limit = FIRST_JOBS
        while True:
            outlook = await self._look(limit)
            if now is not None and outlook.next_due <= now:
                return None
            for job in outlook.free:
                if not await self._claim(job, now):
                    return None
                if self.taken is not None:
                    return outlook
            if not outlook.has_more:
                return outlook
            limit *= 2

    async def _look(self, limit: int) -> Outlook:
        # No transaction: etcd before 3.5.5 crashes if one that only reads is cancelled
        claims = await self._kv.range(self._keys.claims, prefix=True, keys_only=True)
        head = await self._kv.range(
            *self._keys.not_done, keys_only=True, limit=limit, revision=claims.revision
        )
        return self._keys.outlook(claims, head)

    async def _admit_due(self, now: float) -> None:
        """Move all jobs that are due to the others, so that priorities hold among them all."""
        limit = DUE_JOBS
        while due := await self._kv.range(*self._keys.due_by(now), limit=limit):
            try:
                await self._commit(self._keys.admit(due))
            except Refused as error:
                if len(due) == 1 or is_temporary(error):
                    raise
                limit = len(due) // 2  # this server takes less in one request than etcd usually

    async def _claim(self, job: KeyValue, now: float | None) -> bool:
        """Try to take a job; False: first admit those that are due by ``now``."""
        assert self.lease is not None
        worker = new_worker_id(self._worker)  # so that a late withdrawal meets no other claim
        self._withdrawal = self._keys.withdraw(job, worker)
        try:
            answer = await self._commit(self._keys.claim(job, worker, self.lease.id, now))
        except (NotSent, Refused):
            self._withdrawal = None
            raise
        if now is not None and is_overtaken(answer, job):
            await self._withdraw_last()  # a copy of the request may still be on its way
            return False
        taken = claimed(answer, worker)
        if taken is None or await self._fail_if_used_up(taken):
            self._withdrawal = None
        else:
            self.taken = taken
        return True

    async def _withdraw_last(self) -> None:
        if self._withdrawal is not None:
            await self._commit(self._withdrawal)
            self._withdrawal = None

    async def _fail_if_used_up(self, taken: Taken) -> bool:
        """Fail a job whose last worker could not do that; return whether it is gone."""
        if self._rules.allows(taken.attempts):
            return False
        try:
            await self._commit(self._keys.fail(taken, taken.attempts - 1, WORKER_LOST))
        except RequestTooLarge as error:  # better another attempt than a queue that stands still
            self._report_unmoved(error)
            return False
        return True

    async def _wait_for_free(self, outlook: Outlook, deadline: float) -> None:
        """Wait until a job is put, comes back, or is due."""
        keys, free_at = self._keys, outlook.next_due
        options = watch_after(self._core.call, outlook.revision, keys.prefix, prefix=True)
        async with AsyncWatch(self._core, options) as watch:
            while (seconds := free_at - time.time()) > 0:
                left = deadline - monotonic()
                try:
                    event = await watch.next_event(min(seconds, left, CLOCK_SECONDS))
                except WaitTimedOut:
                    if left > min(seconds, CLOCK_SECONDS):
                        continue
                    raise WaitTimedOut(f"no job in time under {self._name}") from None
                if event is None:
                    return
                free_at = min(free_at, keys.frees_at(event))

    # Letting go

    async def remove(self, txn: Txn) -> None:
        """Commit what takes the job out of the queue; after an error, release it.

        Raises ClaimLost.
        """
        assert self.taken is not None
        try:
            if is_lost(await self._commit(txn)):
                raise ClaimLost(self.taken.claim.key, "its lease is gone")
        except BaseException:
            await self.release()
            raise
        await self._end_lease()

    async def release(self, move: Txn | None = None) -> None:
        """Let go of the job, if need be in the background. ``move``: where to; None: it stays."""
        assert self.taken is not None
        ways = [] if move is None else [move]
        if self._own_ttl is None:  # or else the claim ends with the lease
            ways.append(self._keys.release(self.taken))
        await self._let_go(ways)

    @shielded
    async def withdraw(self) -> None:
        """Let go of a job that the program has not seen, also if it may not have been taken."""
        await self._let_go([] if self._withdrawal is None else [self._withdrawal])

    async def _let_go(self, ways: list[Txn]) -> None:
        """Commit the first of these that is not refused, and then end its own lease."""
        core = self._core
        try:
            if ways:
                seconds = core.backlog.patience_seconds
                await core.run(commit_until_known(core.call, ways[0], seconds))
        except BaseException as error:
            try:
                core.backlog.add(partial(self._let_go_at_last, ways))
            except (ClientClosed, RuntimeError):  # its loop is closed, or has no thread
                await self._end_lease()
            if not isinstance(error, EtcdError):
                raise
            if isinstance(error, Refused) and not is_temporary(error):
                self._report_unmoved(error)
        else:
            await self._end_lease()

    async def _let_go_at_last(self, ways: list[Txn]) -> None:
        for txn in ways:
            if await retry_while(lambda: True, partial(self._commit, txn)) is not None:
                break
        await self._end_lease()

    async def _end_lease(self) -> None:
        if self._own_ttl is not None and self.lease is not None:
            await self.lease.__aexit__(None, None, None)

    async def _commit(self, txn: Txn) -> TxnResult:
        return await self._core.run(commit_until_known(self._core.call, txn, None))

    def _report_unmoved(self, error: EtcdError) -> None:
        events.recipe_failing(f"queue {self._name}", f"a job stays where it is: {error}")

    @property
    def _name(self) -> str:
        return self._keys.prefix.decode(errors="replace")
