"""``lease``: grant, revoke and renew leases, and look at them."""

from __future__ import annotations

import time
from typing import Any

import click
from google.protobuf.message import Message

from ...client.errors import EtcdError, LeaseNotFound
from ...client.keys import text_of
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import BAD_CONNECTION, BadArguments, Failure, explained
from ..flags import Verb, Verbs
from ..output.go_json import plain
from ..session import Session, with_session
from .arguments import lease_id


@click.group(cls=Verbs, short_help="Grant, renew and revoke leases.")
def lease() -> None:
    """Grant, renew and revoke leases. A key with a lease is deleted when that ends."""


@lease.command("grant", cls=Verb, short_help="Grant a lease.")
@click.argument("words", metavar="SECONDS", nargs=-1)
@with_session
def grant(session: Session, words: tuple[str, ...]) -> None:
    """Grant a lease for some seconds, and print its id."""
    session.out.refuse_table()
    try:
        request = pb.LeaseGrantRequest(TTL=int(_only(words, "the seconds that it is to live")))
    except ValueError:
        raise BadArguments(f"{words[0]!r} is no number of seconds") from None
    reply = session.etcd.call(rpcs.LEASE_LEASE_GRANT, request)
    text = f"lease {reply.ID:016x} granted with TTL({reply.TTL}s)"
    _show(session, reply, text, ID=reply.ID, TTL=reply.TTL, Error=reply.error)


@lease.command("revoke", cls=Verb, short_help="End a lease, and delete its keys.")
@click.argument("words", metavar="LEASE", nargs=-1)
@with_session
def revoke(session: Session, words: tuple[str, ...]) -> None:
    """End a lease, and delete its keys."""
    session.out.refuse_table()
    request = pb.LeaseRevokeRequest(ID=_id_in(words))
    reply = session.etcd.call(rpcs.LEASE_LEASE_REVOKE, request)
    session.out.reply(reply, lambda: session.out.line(f"lease {request.ID:016x} revoked"))


@lease.command("timetolive", cls=Verb, short_help="Show how long a lease lives.")
@click.argument("words", metavar="LEASE", nargs=-1)
@click.option("--keys", is_flag=True, help="Also print the lease's keys.")
@with_session
def timetolive(session: Session, words: tuple[str, ...], keys: bool) -> None:
    """Print how long a lease lives, unless it is renewed."""
    session.out.refuse_table()
    request = pb.LeaseTimeToLiveRequest(ID=_id_in(words), keys=keys)
    reply = session.etcd.call(rpcs.LEASE_LEASE_TIME_TO_LIVE, request)
    fields = {"id": reply.ID, "ttl": reply.TTL, "granted-ttl": reply.grantedTTL}
    attached = plain(reply).get("keys")
    _show(session, reply, _state(reply, keys), **fields, keys=attached)


def _state(reply: pb.LeaseTimeToLiveResponse, keys: bool) -> str:
    if reply.TTL < 0:
        return f"lease {reply.ID:016x} already expired"
    granted = f"granted with TTL({reply.grantedTTL}s), remaining({reply.TTL}s)"
    attached = text_of(b" ".join(reply.keys))
    return f"lease {reply.ID:016x} {granted}" + (f", attached keys([{attached}])" if keys else "")


@lease.command("list", cls=Verb, short_help="List the leases.")
@with_session
def list_(session: Session) -> None:
    """Print the ids of all leases."""
    session.out.refuse_table()
    reply = session.etcd.call(rpcs.LEASE_LEASE_LEASES, pb.LeaseLeasesRequest())
    ids = [lease.ID for lease in reply.leases]
    lines = [f"found {len(ids)} leases", *(f"{each:016x}" for each in ids)]
    _show(session, reply, *lines, leases=[{"id": each} for each in ids])


@lease.command("keep-alive", cls=Verb, short_help="Renew a lease, once or until Ctrl-C.")
@click.argument("words", metavar="LEASE", nargs=-1)
@click.option("--once", is_flag=True, help="Renew it once.")
@with_session
def keep_alive(session: Session, words: tuple[str, ...], once: bool) -> None:
    """Renew a lease until it is revoked, or until Ctrl-C; then it lives on until it expires."""
    session.out.refuse_table()
    lease = _id_in(words)
    seconds_left = None  # not known yet: the client's time limit
    while True:
        try:
            ttl_seconds = session.etcd.leases.keep_alive_once(lease, timeout=seconds_left)
        except LeaseNotFound as error:
            if once:
                raise Failure(explained(error), BAD_CONNECTION) from None
            session.out.line(f"lease {lease:016x} expired or revoked.")
            return
        except EtcdError as error:
            raise Failure(f"not renewed: {explained(error)}", BAD_CONNECTION) from None
        _show_renewal(session, lease, ttl_seconds)
        if once:
            return
        time.sleep(ttl_seconds / 3)
        seconds_left = ttl_seconds * 2 / 3


def _show_renewal(session: Session, lease: int, ttl_seconds: int) -> None:
    reply = pb.LeaseKeepAliveResponse(ID=lease, TTL=ttl_seconds)
    if session.out.form != "simple":  # these show who has answered
        state = pb.LeaseTimeToLiveRequest(ID=lease)
        header = session.etcd.call(rpcs.LEASE_LEASE_TIME_TO_LIVE, state).header
        reply.header.CopyFrom(header)
    text = f"lease {lease:016x} keepalived with TTL({ttl_seconds})"
    _show(session, reply, text, ID=lease, TTL=ttl_seconds)


def _show(session: Session, reply: Message, *lines: str, **fields: Any) -> None:
    """Write a reply. In JSON etcdctl has these fields among those of the header."""
    header: Any = getattr(reply, "header", None)
    session.out.reply(reply, lambda: session.out.text(*lines), plain={**plain(header), **fields})


def _id_in(words: tuple[str, ...]) -> int:
    return lease_id(_only(words, "a lease's id"))


def _only(words: tuple[str, ...], what: str) -> str:
    if len(words) != 1:
        raise BadArguments(f"one argument is needed: {what}")
    return words[0]
