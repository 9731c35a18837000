"""The planted bugs that take a claim from its holder, or let interrupted work pass as finished."""

from functools import partial

from etcd_pinwheel.client.operations.txn import Txn

from .planting import HOLDER_SEEDS, Bug, returning, skipping, uses, wrapping

_Bug = partial(Bug, seeds=HOLDER_SEEDS)


def closes_holders(_, app):
    return app.closes_holders


BUGS = {
    "close_releases_under_a_holder": _Bug(
        "safety.close_holder", closes_holders, returning("client.aio.hold.AsyncHold.keep")
    ),
    "blocking_close_releases_under_a_holder": _Bug(
        "safety.close_holder",
        closes_holders,
        returning("client.sync.hold.Hold.keep"),
        is_blocking=True,
    ),
    "close_uses_an_attempt": _Bug(
        "safety.close_attempt",
        closes_holders,
        returning("client.recipes.job_keys.JobKeys.discount", Txn()),
    ),
    "lost_block_ends_normally": _Bug(
        "safety.lost_block",
        uses("careless_lock"),
        wrapping("client.aio.lock.AsyncLockClaim.finish", lambda _, claim: claim.abandon()),
    ),
    "block_misses_a_recent_deletion": _Bug(
        "safety.lost_block",
        uses("careless_lock"),
        skipping("client.aio.claim_key.ClaimKey.verify"),
    ),
    "once_records_a_stopped_job": _Bug(
        "safety.stopped_job",
        uses("stopped_job"),
        returning("client.sync.loss.LossSignal.was_seen", False),
        is_blocking=True,
    ),
}
