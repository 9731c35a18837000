"""The ``lease`` commands."""

import time
from typing import Any

import click
from google.protobuf.message import Message

from ...client.errors import EtcdError, LeaseNotFound
from ...client.keys import text_of
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import BAD_CONNECTION, BadArguments, Failure, error_message
from ..flags import Verb, Verbs
from ..output.go_json import plain
from ..session import Session, with_session
from .arguments import lease_id


@click.group(cls=Verbs)
def lease() -> None:
    """Grant, renew and revoke leases.

    Keys that are attached to a lease are deleted when it expires or is revoked. Lease IDs are
    hexadecimal.
    """


@lease.command("grant", cls=Verb)
@click.argument("words", metavar="SECONDS", nargs=-1)
@with_session
def grant(session: Session, words: tuple[str, ...]) -> None:
    """Grant a lease and print its ID.

    SECONDS is the lease's time to live (TTL).

    \b
    Example:
      pinwheel lease grant 60
      pinwheel put workers/1 alive --lease=LEASE_ID
    """
    session.out.reject_table_format()
    try:
        request = pb.LeaseGrantRequest(TTL=int(_single_argument(words, "a TTL in seconds")))
    except ValueError:
        raise BadArguments(f"TTL must be a whole number of seconds; got {words[0]!r}") from None
    reply = session.etcd.call(rpcs.LEASE_LEASE_GRANT, request)
    text = f"lease {reply.ID:016x} granted with TTL({reply.TTL}s)"
    _show(session, reply, text, ID=reply.ID, TTL=reply.TTL, Error=reply.error)


@lease.command("revoke", cls=Verb)
@click.argument("words", metavar="LEASE_ID", nargs=-1)
@with_session
def revoke(session: Session, words: tuple[str, ...]) -> None:
    """Revoke a lease and delete its keys."""
    session.out.reject_table_format()
    request = pb.LeaseRevokeRequest(ID=_lease_argument(words))
    reply = session.etcd.call(rpcs.LEASE_LEASE_REVOKE, request)
    session.out.reply(reply, lambda: session.out.line(f"lease {request.ID:016x} revoked"))


@lease.command("timetolive", cls=Verb)
@click.argument("words", metavar="LEASE_ID", nargs=-1)
@click.option("--keys", is_flag=True, help="Also list the keys attached to the lease.")
@with_session
def timetolive(session: Session, words: tuple[str, ...], keys: bool) -> None:
    """Show a lease's granted and remaining TTL."""
    session.out.reject_table_format()
    request = pb.LeaseTimeToLiveRequest(ID=_lease_argument(words), keys=keys)
    reply = session.etcd.call(rpcs.LEASE_LEASE_TIME_TO_LIVE, request)
    fields = {"id": reply.ID, "ttl": reply.TTL, "granted-ttl": reply.grantedTTL}
    attached = plain(reply).get("keys")
    _show(session, reply, _ttl_line(reply, keys), **fields, keys=attached)


def _ttl_line(reply: pb.LeaseTimeToLiveResponse, keys: bool) -> str:
    if reply.TTL < 0:
        return f"lease {reply.ID:016x} already expired"
    granted = f"granted with TTL({reply.grantedTTL}s), remaining({reply.TTL}s)"
    attached = text_of(b" ".join(reply.keys))
    return f"lease {reply.ID:016x} {granted}" + (f", attached keys([{attached}])" if keys else "")


@lease.command("list", cls=Verb)
@with_session
def list_(session: Session) -> None:
    """List the IDs of all leases."""
    session.out.reject_table_format()
    reply = session.etcd.call(rpcs.LEASE_LEASE_LEASES, pb.LeaseLeasesRequest())
    ids = [lease.ID for lease in reply.leases]
    lines = [f"found {len(ids)} leases", *(f"{each:016x}" for each in ids)]
    _show(session, reply, *lines, leases=[{"id": each} for each in ids])


@lease.command("keep-alive", cls=Verb)
@click.argument("words", metavar="LEASE_ID", nargs=-1)
@click.option("--once", is_flag=True, help="Renew the lease once and exit.")
@with_session
def keep_alive(session: Session, words: tuple[str, ...], once: bool) -> None:
    """Keep a lease alive.

    Renews the lease until it is revoked or you press Ctrl-C. After Ctrl-C, the lease expires when
    its TTL runs out.
    """
    session.out.reject_table_format()
    lease = _lease_argument(words)
    seconds_left = None  # the TTL is not known yet, so use the client's timeout
    while True:
        try:
            ttl_seconds = session.etcd.leases.keep_alive_once(lease, timeout=seconds_left)
        except LeaseNotFound as error:
            if once:
                raise Failure(error_message(error), BAD_CONNECTION) from None
            session.out.line(f"lease {lease:016x} expired or revoked.")
            return
        except EtcdError as error:
            message = f"failed to renew lease {lease:016x}: {error_message(error)}"
            raise Failure(message, BAD_CONNECTION) from None
        _show_renewal(session, lease, ttl_seconds)
        if once:
            return
        time.sleep(ttl_seconds / 3)
        seconds_left = ttl_seconds * 2 / 3


def _show_renewal(session: Session, lease: int, ttl_seconds: int) -> None:
    reply = pb.LeaseKeepAliveResponse(ID=lease, TTL=ttl_seconds)
    if session.out.form != "simple":  # the other formats include the response header
        state = pb.LeaseTimeToLiveRequest(ID=lease)
        header = session.etcd.call(rpcs.LEASE_LEASE_TIME_TO_LIVE, state).header
        reply.header.CopyFrom(header)
    text = f"lease {lease:016x} keepalived with TTL({ttl_seconds})"
    _show(session, reply, text, ID=lease, TTL=ttl_seconds)


def _show(session: Session, reply: Message, *lines: str, **fields: Any) -> None:
    """Print a response. As in etcdctl, the JSON has ``fields`` and the header in one object."""
    header: Any = getattr(reply, "header", None)
    session.out.reply(reply, lambda: session.out.text(*lines), plain={**plain(header), **fields})


def _lease_argument(words: tuple[str, ...]) -> int:
    return lease_id(_single_argument(words, "one lease ID"))


def _single_argument(words: tuple[str, ...], description: str) -> str:
    if len(words) != 1:
        raise BadArguments(f"expected {description}; got {len(words)} arguments")
    return words[0]
