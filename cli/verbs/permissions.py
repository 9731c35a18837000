"""Parsing and printing of permissions, for the ``user`` and ``role`` commands."""

from collections.abc import Iterable, Sequence
from typing import Final

from google.protobuf.message import Message

from ...client.keys import FROM_KEY, bytes_of, prefix_end, text_of
from ...protos import authpb, rpcs
from ...protos import etcdserverpb as pb
from ..exits import BadArguments
from ..session import Session

_READS: Final = (authpb.Permission.READ, authpb.Permission.READWRITE)
_WRITES: Final = (authpb.Permission.WRITE, authpb.Permission.READWRITE)
_EVERYTHING: Final = authpb.Permission(permType=authpb.Permission.READWRITE, range_end=FROM_KEY)


def range_of(words: Sequence[str], *, prefix: bool, from_key: bool) -> tuple[bytes, bytes]:
    """Return the start and the end of ``KEY [RANGE_END]``. Further words are ignored.

    An empty key becomes a single zero byte, which is the lowest key that the server accepts.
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
    """Print a response that lists names, one per line."""

    def simple() -> None:
        for name in names:
            session.out.text(name)

    session.out.reply(reply, simple)


def print_role(session: Session, name: str) -> None:
    """Fetch and print a role's permissions."""
    reply = session.etcd.call(rpcs.AUTH_ROLE_GET, pb.AuthRoleGetRequest(role=name))
    out = session.out
    permissions = list(reply.perm)
    if name == "root" and not permissions and out.since("3.6"):
        permissions = [_EVERYTHING]

    def simple() -> None:
        out.text(f"Role {name}")
        for title, kinds in (("KV Read:", _READS), ("KV Write:", _WRITES)):
            out.line(title)
            for each in permissions:
                if each.permType in kinds:
                    out.text(
                        f"\t{_format_permission(each, shows_empty_prefix=not out.since('3.6'))}"
                    )

    session.out.reply(reply, simple)


def _format_permission(permission: authpb.Permission, *, shows_empty_prefix: bool) -> str:
    """Format a key or a range. Before 3.6, etcdctl labels the whole keyspace as a prefix too."""
    key, end = text_of(permission.key), text_of(permission.range_end)
    if not end:
        return key
    is_prefix = prefix_end(permission.key) == permission.range_end and (key or shows_empty_prefix)
    shown = f"[{key}, <open ended>" if permission.range_end == FROM_KEY else f"[{key}, {end})"
    return f"{shown} (prefix {key})" if is_prefix else shown


def describe_range(key: bytes, end: bytes) -> str:
    """Format a key or a range for the output of ``role revoke-permission``."""
    first, last = text_of(key), text_of(end)
    if not end:
        return f"key {first}"
    return f"range [{first}, <open ended>" if end == FROM_KEY else f"range [{first}, {last})"
