"""The ``endpoint`` commands: each member's status, health and hash."""

import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import click

from ...base.text.go_syntax import duration_text
from ...client.errors import EtcdError, PermissionDenied
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import ERROR, Failure, failure_reason
from ..flags import INT64, Verb, Verbs
from ..output import fields, go_json, stderr
from ..output.amounts import size
from ..output.listing import show
from ..session import Session, with_session
from .each_member import Members

CLUSTER = "cluster"


def _cluster_flag() -> click.Option:
    return click.Option(
        ["--cluster"], is_flag=True, help="Query every member, not just --endpoints."
    )


class EndpointVerb(Verb):
    """A subcommand that accepts ``--cluster`` before or after its name."""

    def __init__(self, *args: Any, **settings: Any) -> None:
        super().__init__(*args, **settings)
        self.params.append(_cluster_flag())

    def invoke(self, ctx: click.Context) -> Any:
        if ctx.parent is not None and ctx.parent.params.get(CLUSTER):
            ctx.params[CLUSTER] = True
        return super().invoke(ctx)


@click.group(cls=Verbs, params=[_cluster_flag()])
def endpoint(cluster: bool) -> None:
    """Show the status, health or hash of each endpoint."""


@endpoint.command(cls=EndpointVerb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def status(session: Session, words: tuple[str, ...], cluster: bool) -> int:
    """Show each endpoint's version, size and Raft status.

    The default output has the same columns as -w table, separated by commas and without a header.

    \b
    Example:
      pinwheel endpoint status --cluster -w table
    """
    members = Members(session, cluster=cluster)
    request = pb.StatusRequest()
    results = members.call_concurrently(
        lambda at: members.etcd.call(rpcs.MAINTENANCE_STATUS, request, endpoint=at),
        "get the status of endpoint",
    )
    header = (
        *("endpoint", "ID", "version", "storage version", "db size", "in use"),
        *("percentage not in use", "quota", "is leader", "is learner", "raft term", "raft index"),
        *("raft applied index", "errors", "downgrade target version", "downgrade enabled"),
    )
    show(
        session.out,
        header,
        [_status_row(at, reply) for at, reply in results],
        json=[{"Endpoint": at, "Status": go_json.plain(reply)} for at, reply in results],
        fields=(field for at, reply in results for field in _status_fields(at, reply)),
    )
    return ERROR if members.last_error else 0


def _status_row(at: str, reply: pb.StatusResponse) -> tuple[object, ...]:
    unused = 100 - reply.dbSizeInUse * 100 // reply.dbSize if reply.dbSize else 0
    return (
        at,
        f"{reply.header.member_id:x}",
        reply.version,
        reply.storageVersion,
        size(reply.dbSize),
        size(reply.dbSizeInUse),
        f"{unused}%",
        size(reply.dbSizeQuota),
        reply.leader == reply.header.member_id,
        reply.isLearner,
        reply.raftTerm,
        reply.raftIndex,
        reply.raftAppliedIndex,
        ", ".join(reply.errors),
        reply.downgradeInfo.targetVersion,
        reply.downgradeInfo.enabled,
    )


def _status_fields(at: str, reply: pb.StatusResponse) -> Iterator[fields.Field]:
    yield from fields.header(reply.header)
    yield "Version", reply.version
    yield "StorageVersion", reply.storageVersion
    yield "DBSize", reply.dbSize
    yield "DBSizeInUse", reply.dbSizeInUse
    yield "DBSizeQuota", reply.dbSizeQuota
    yield "Leader", reply.leader
    yield "IsLearner", reply.isLearner
    yield "RaftIndex", reply.raftIndex
    yield "RaftAppliedIndex", reply.raftAppliedIndex
    yield "Errors", fields.Bare(f"[{' '.join(reply.errors)}]")
    yield "Endpoint", at
    yield "DowngradeTargetVersion", reply.downgradeInfo.targetVersion
    yield "DowngradeEnabled", reply.downgradeInfo.enabled
    yield fields.BLANK


@dataclass(frozen=True, slots=True)
class Health:
    """The result of one endpoint's health check."""

    endpoint: str
    took_seconds: float
    error: str = ""

    def as_json(self) -> dict[str, object]:
        """Return the object for ``-w json``."""
        result = {
            "endpoint": self.endpoint,
            "health": not self.error,
            "took": duration_text(self.took_seconds),
        }
        return {**result, "error": self.error} if self.error else result

    def as_fields(self) -> Iterator[fields.Field]:
        """Yield the fields for ``-w fields``."""
        yield "Endpoint", self.endpoint
        yield "Health", not self.error
        yield "Took", fields.Bare(duration_text(self.took_seconds))
        yield "Error", fields.Bare(self.error)
        yield fields.BLANK


@endpoint.command(cls=EndpointVerb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def health(session: Session, words: tuple[str, ...], cluster: bool) -> None:
    """Check the health of each endpoint.

    An endpoint is healthy if it serves a linearizable read, which requires a quorum, and reports no
    alarms. Exits with 1 if any endpoint is unhealthy.
    """
    members = Members(session, cluster=cluster)
    checked = members.call_concurrently(lambda at: _health_of(members, at), "check endpoint")
    results = [each for _, each in checked]

    def simple() -> None:
        for each in results:
            if each.error:
                text = f"{each.endpoint} is unhealthy: failed to commit proposal: {each.error}"
                stderr.notice(text)
            else:
                took = duration_text(each.took_seconds)
                session.out.text(
                    f"{each.endpoint} is healthy: successfully committed proposal: took = {took}"
                )

    show(
        session.out,
        ("endpoint", "health", "took", "error"),
        [
            (each.endpoint, not each.error, duration_text(each.took_seconds), each.error)
            for each in results
        ],
        json=[each.as_json() for each in results],
        fields=(field for each in results for field in each.as_fields()),
        simple=simple,
    )
    if any(each.error for each in results):
        raise Failure("unhealthy cluster")


def _health_of(members: Members, at: str) -> Health:
    started = time.perf_counter()
    reason = ""
    try:
        members.etcd.call(rpcs.KV_RANGE, pb.RangeRequest(key=b"health"), endpoint=at)
    except PermissionDenied:  # the read reached a quorum before it was denied
        pass
    except EtcdError as error:
        reason = failure_reason(error)
    took_seconds = time.perf_counter() - started
    return Health(at, took_seconds, reason or _alarms_at(members, at))


def _alarms_at(members: Members, at: str) -> str:
    request = pb.AlarmRequest(action=pb.AlarmRequest.GET)
    try:
        alarms = members.etcd.call(rpcs.MAINTENANCE_ALARM, request, endpoint=at).alarms
    except EtcdError:
        return "Unable to fetch the alarm list"
    names = "".join(f"{pb.AlarmType.Name(each.alarm)} " for each in alarms)
    return f"Active Alarm(s): {names}" if names else ""


@endpoint.command(cls=EndpointVerb)
@click.argument("words", nargs=-1, metavar="")
@click.option(
    "--rev",
    type=INT64,
    default=0,
    metavar="REVISION",
    help="Hash the history up to this revision.  [default: latest]",
)
@with_session
def hashkv(session: Session, words: tuple[str, ...], rev: int, cluster: bool) -> None:
    """Print a hash of each endpoint's key history.

    Consistent members have the same hash at the same revision. If the cluster is receiving writes,
    pass --rev so that all members hash the same revision.
    """
    members = Members(session, cluster=cluster)
    request = pb.HashKVRequest(revision=rev)
    results = members.call_concurrently(
        lambda at: members.etcd.call(rpcs.MAINTENANCE_HASH_KV, request, endpoint=at),
        "get the hash of endpoint",
    )
    show(
        session.out,
        ("endpoint", "hash", "hash revision"),
        [(at, reply.hash, reply.hash_revision) for at, reply in results],
        json=[{"Endpoint": at, "HashKV": go_json.plain(reply)} for at, reply in results],
        fields=(field for at, reply in results for field in _hash_fields(at, reply)),
    )
    if members.last_error:
        raise Failure(failure_reason(members.last_error))


def _hash_fields(at: str, reply: pb.HashKVResponse) -> Iterator[fields.Field]:
    yield from fields.header(reply.header)
    yield "Endpoint", at
    yield "Hash", reply.hash
    yield "HashRevision", reply.hash_revision
    yield fields.BLANK
