"""``endpoint``: the status, health and hash of each member."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import click

from ...client.errors import EtcdError, PermissionDenied
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import ERROR, Failure, in_a_line
from ..flags import INT64, Verb, Verbs
from ..output import fields, go_json, stderr
from ..output.amounts import duration, size
from ..output.listing import show
from ..session import Session, with_session
from .each_member import Members

CLUSTER = "cluster"


def _cluster_flag() -> click.Option:
    return click.Option(["--cluster"], is_flag=True, help="Ask all members of the cluster.")


class EndpointVerb(Verb):
    """A command with ``--cluster``, which may also stand before it."""

    def __init__(self, *args: Any, **settings: Any) -> None:
        super().__init__(*args, **settings)
        self.params.append(_cluster_flag())

    def invoke(self, ctx: click.Context) -> Any:
        ctx.params[CLUSTER] |= (ctx.parent is not None and ctx.parent.params.get(CLUSTER)) or False
        return super().invoke(ctx)


@click.group(cls=Verbs, params=[_cluster_flag()], short_help="Show the members' state.")
def endpoint(cluster: bool) -> None:
    """Show the state of the members at --endpoints, or of all with --cluster."""


@endpoint.command(cls=EndpointVerb, short_help="Show versions, sizes and the leader.")
@click.argument("words", nargs=-1, metavar="")
@with_session
def status(session: Session, words: tuple[str, ...], cluster: bool) -> int:
    """Show each member's version, the size of its store, whether it leads, and its progress.

    The format simple has the table's columns, with commas between.
    """
    members = Members(session, cluster=cluster)
    request = pb.StatusRequest()
    found = members.ask(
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
        [_status_row(at, reply) for at, reply in found],
        json=[{"Endpoint": at, "Status": go_json.plain(reply)} for at, reply in found],
        fields=(field for at, reply in found for field in _status_fields(at, reply)),
    )
    return ERROR if members.failed else 0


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
    """Whether a member could take part in a read that needs a quorum."""

    endpoint: str
    took_seconds: float
    problem: str = ""

    def as_json(self) -> dict[str, object]:
        """Return what ``-w json`` prints."""
        shown = {
            "endpoint": self.endpoint,
            "health": not self.problem,
            "took": duration(self.took_seconds),
        }
        return {**shown, "error": self.problem} if self.problem else shown

    def as_fields(self) -> Iterator[fields.Field]:
        """Yield what ``-w fields`` prints."""
        yield "Endpoint", self.endpoint
        yield "Health", not self.problem
        yield "Took", fields.Bare(duration(self.took_seconds))
        yield "Error", fields.Bare(self.problem)
        yield fields.BLANK


@endpoint.command(cls=EndpointVerb, short_help="Check that the members answer.")
@click.argument("words", nargs=-1, metavar="")
@with_session
def health(session: Session, words: tuple[str, ...], cluster: bool) -> None:
    """Check that each member answers a read that needs a quorum, and has no alarm.

    The exit code is 1 if one does not.
    """
    members = Members(session, cluster=cluster)
    found = [
        each for _, each in members.ask(lambda at: _health_of(members, at), "ask the endpoint")
    ]

    def simple() -> None:
        for each in found:
            if each.problem:
                text = f"{each.endpoint} is unhealthy: failed to commit proposal: {each.problem}"
                stderr.notice(text)
            else:
                took = duration(each.took_seconds)
                session.out.text(
                    f"{each.endpoint} is healthy: successfully committed proposal: took = {took}"
                )

    show(
        session.out,
        ("endpoint", "health", "took", "error"),
        [
            (each.endpoint, not each.problem, duration(each.took_seconds), each.problem)
            for each in found
        ],
        json=[each.as_json() for each in found],
        fields=(field for each in found for field in each.as_fields()),
        simple=simple,
    )
    if any(each.problem for each in found):
        raise Failure("unhealthy cluster")


def _health_of(members: Members, at: str) -> Health:
    began = time.perf_counter()
    problem = ""
    try:
        members.etcd.call(rpcs.KV_RANGE, pb.RangeRequest(key=b"health"), endpoint=at)
    except PermissionDenied:  # a quorum was needed to find that out
        pass
    except EtcdError as error:
        problem = in_a_line(error)
    took_seconds = time.perf_counter() - began
    return Health(at, took_seconds, problem or _alarms_at(members, at))


def _alarms_at(members: Members, at: str) -> str:
    request = pb.AlarmRequest(action=pb.AlarmRequest.GET)
    try:
        alarms = members.etcd.call(rpcs.MAINTENANCE_ALARM, request, endpoint=at).alarms
    except EtcdError:
        return "Unable to fetch the alarm list"
    names = "".join(f"{pb.AlarmType.Name(each.alarm)} " for each in alarms)
    return f"Active Alarm(s): {names}" if names else ""


@endpoint.command(cls=EndpointVerb, short_help="Hash the members' keys, to compare them.")
@click.argument("words", nargs=-1, metavar="")
@click.option("--rev", type=INT64, default=0, help="Hash the keys up to this revision.  [all]")
@with_session
def hashkv(session: Session, words: tuple[str, ...], rev: int, cluster: bool) -> None:
    """Hash each member's keys and their history. Healthy members have the same hash.

    Give --rev while the cluster is written to.
    """
    members = Members(session, cluster=cluster)
    request = pb.HashKVRequest(revision=rev)
    found = members.ask(
        lambda at: members.etcd.call(rpcs.MAINTENANCE_HASH_KV, request, endpoint=at),
        "get the hash of endpoint",
    )
    show(
        session.out,
        ("endpoint", "hash", "hash revision"),
        [(at, reply.hash, reply.hash_revision) for at, reply in found],
        json=[{"Endpoint": at, "HashKV": go_json.plain(reply)} for at, reply in found],
        fields=(field for at, reply in found for field in _hash_fields(at, reply)),
    )
    if members.failed:
        raise Failure(in_a_line(members.failed))


def _hash_fields(at: str, reply: pb.HashKVResponse) -> Iterator[fields.Field]:
    yield from fields.header(reply.header)
    yield "Endpoint", at
    yield "Hash", reply.hash
    yield "HashRevision", reply.hash_revision
    yield fields.BLANK
