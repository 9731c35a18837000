"""Roles: their names, and what they may do, as arguments and as text."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from google.protobuf.message import Message

from ...client.keys import FROM_KEY, bytes_of, prefix_end, text_of
from ...protos import authpb, rpcs
from ...protos import etcdserverpb as pb
from ..exits import BadArguments
from ..session import Session

_READS = (authpb.Permission.READ, authpb.Permission.READWRITE)
_WRITES = (authpb.Permission.WRITE, authpb.Permission.READWRITE)
_EVERYTHING = authpb.Permission(permType=authpb.Permission.READWRITE, range_end=FROM_KEY)


def range_of(words: Sequence[str], *, prefix: bool, from_key: bool) -> tuple[bytes, bytes]:
    """Return the first key of ``KEY [RANGE_END]``, and the end. Further words are ignored.

    No key comes before one zero byte, so the server has that instead of an empty one.
    """
    if prefix and from_key:
        raise BadArguments("--from-key and --prefix flags are mutually exclusive")
    if words[1:] and (prefix or from_key):
        flag = "--prefix" if prefix else "--from-key"
        raise BadArguments(f"unexpected endkey argument with {flag} flag")
    key = bytes_of(words[0])
    if prefix or from_key:
        return key or b"\0", FROM_KEY if from_key else prefix_end(key)
    return key or b"\0", bytes_of(words[1]) if words[1:] else b""


def print_names(session: Session, reply: Message, names: Iterable[str]) -> None:
    """Print a reply that lists names: each on a line of its own."""

    def simple() -> None:
        for name in names:
            session.out.text(name)

    session.out.reply(reply, simple)


def print_role(session: Session, name: str) -> None:
    """Print what a role may do."""
    reply = session.etcd.call(rpcs.AUTH_ROLE_GET, pb.AuthRoleGetRequest(role=name))
    out = session.out
    may_do = list(reply.perm)
    if name == "root" and not may_do and out.since("3.6"):
        may_do = [_EVERYTHING]

    def simple() -> None:
        out.text(f"Role {name}")
        for title, kinds in (("KV Read:", _READS), ("KV Write:", _WRITES)):
            out.line(title)
            for each in may_do:
                if each.permType in kinds:
                    out.text(f"\t{_range(each, names_all=not out.since('3.6'))}")

    session.out.reply(reply, simple)


def _range(permission: authpb.Permission, *, names_all: bool) -> str:
    """Return a key or a range; ``names_all``: also the prefix that all keys have, the empty one."""
    key, end = text_of(permission.key), text_of(permission.range_end)
    if not end:
        return key
    is_prefix = prefix_end(permission.key) == permission.range_end and (key or names_all)
    shown = f"[{key}, <open ended>" if permission.range_end == FROM_KEY else f"[{key}, {end})"
    return f"{shown} (prefix {key})" if is_prefix else shown


def as_text(key: bytes, end: bytes) -> str:
    """Return a key or a range as ``role revoke-permission`` names it."""
    first, last = text_of(key), text_of(end)
    if not end:
        return f"key {first}"
    return f"range [{first}, <open ended>" if end == FROM_KEY else f"range [{first}, {last})"
