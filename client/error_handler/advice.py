"""Hints that are added to errors caused by common mistakes, such as a missing permission."""

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from google.protobuf.message import Message

from ...protos import etcdserverpb as pb
from ...protos.errors import (
    PERMISSION_DENIED,
    STORE_PERMISSION_DENIED,
    STORE_USER_EMPTY,
    USER_EMPTY,
)
from ..errors import CallError, LeaseNotFound, PermissionDenied, Unauthenticated
from ..keys import FROM_KEY, prefix_end

MAX_TTL_LIKE_ID: Final = 10**9
"""The largest lease ID that looks like a TTL. IDs that etcd chooses are much larger."""
MAX_NAMES: Final = 4
"""The number of keys, ranges or groups of them that are named for each type of permission."""
MAX_KEY_CHARACTERS: Final = 120
MAX_SEGMENTS: Final = 8
"""The number of path segments in the longest prefix by which keys are grouped."""

_READ: Final = 1
_WRITE: Final = 2
_PERMISSIONS: Final = {_READ: "read", _READ | _WRITE: "readwrite", _WRITE: "write"}
_GENERATED: Final = rb"[0-9a-f-]{8,}"
"""The last segment of a key that differs in each run: a lease ID, a job ID or a release number."""


def advice_on(request: Message, error: CallError) -> str:
    """Return a hint for a rejected request, or an empty string."""
    if isinstance(error, LeaseNotFound):
        for lease in _leases(request):
            if 0 < lease <= MAX_TTL_LIKE_ID:
                return (
                    f"lease={lease} is a lease ID, not a TTL in seconds;"
                    f" for a TTL, use: with client.lease(ttl={lease}) as lease"
                )
    if (
        isinstance(request, pb.AuthenticateRequest)
        and isinstance(error, Unauthenticated)
        and request.password.endswith(("\n", "\r"))
    ):
        return "the password ends with a newline; strip it if it was read from a file"
    return ""


def explain_missing_user(error: Exception) -> None:
    """Add a hint if etcd has found no user in the request of a client with only a certificate."""
    if isinstance(error, Unauthenticated) and error.text in (
        USER_EMPTY.text,
        STORE_USER_EMPTY.text,
    ):
        error.advice = (
            "the client certificate names a user only if it has a common name"
            " and etcd runs with --client-cert-auth"
        )


def marker_advice(prefix: bytes) -> str:
    """Return the hint for an exactly-once write whose marker was denied."""
    return (
        "exactly-once writes need readwrite permission on the marker prefix"
        f" {_quoted(prefix)}; grant it, or set exactly_once_prefix to a prefix"
        " that the user may read and write"
    )


def _leases(request: Message) -> Iterator[int]:
    """Yield the leases that a request attaches keys to."""
    if isinstance(request, pb.PutRequest):
        yield request.lease
    elif isinstance(request, pb.TxnRequest):
        for op in (*request.success, *request.failure):
            yield from _leases(op.request_put if op.HasField("request_put") else op.request_txn)


# The permissions of a denied request


class _Range(NamedTuple):
    """A key or a range of keys, as in a request."""

    key: bytes
    end: bytes = b""

    def parent(self, segments: int = MAX_SEGMENTS) -> bytes:
        """Return the longest prefix that ends with a slash and contains the whole range."""
        parts = self.key.split(b"/", segments)[:-1]
        while parts:
            prefix = b"/".join(parts) + b"/"
            if self.end != FROM_KEY and self.end <= prefix_end(prefix):
                return prefix
            parts.pop()
        return b""

    @property
    def is_generated(self) -> bool:
        return not self.end and bool(re.fullmatch(_GENERATED, self.key.rpartition(b"/")[2]))

    def __str__(self) -> str:
        key = _quoted(self.key)
        if not self.end:
            return key
        if self.end == FROM_KEY:
            return "all keys" if self.key in (b"", b"\0") else f"all keys from {key}"
        for prefix in (self.key, self.key.removesuffix(b"\0")):  # the latter is a whole namespace
            if self.end == prefix_end(prefix):
                return f"the prefix {_quoted(prefix)}"
        return f"the range [{key}, {_quoted(self.end)})"


def explain_denial(error: Exception, request: Message) -> None:
    """If etcd denied a request, record in the error what the request needs.

    etcd checks every comparison and both branches of a transaction, and does not say which check
    failed. So the description covers the whole request, but never includes a value. The request
    must have the keys that the server saw, including the namespace.
    """
    if isinstance(error, PermissionDenied) and _is_from_etcd(error):
        error.needs = _describe(request)


def _quoted(key: bytes) -> str:
    """Return a key as a printable Python literal of limited length."""
    try:
        whole: str | bytes = key.decode()
    except UnicodeDecodeError:
        whole = key
    if len(whole) <= MAX_KEY_CHARACTERS:
        return repr(whole)
    return f"{whole[:MAX_KEY_CHARACTERS]!r}... ({len(key):,} bytes)"


def _is_from_etcd(error: PermissionDenied) -> bool:
    """Rule out a proxy's own denial, which no etcd permission would fix."""
    return PERMISSION_DENIED.text in error.text or STORE_PERMISSION_DENIED.text in error.text


def _describe(request: Message) -> str:
    if isinstance(request, pb.LeaseLeasesRequest):
        return "read permission on the keys of all leases"
    checks: dict[_Range | int, int] = {}
    for subject, access in _checks(request):
        checks[subject] = checks.get(subject, 0) | access
    clauses: list[str] = []
    for access, permission in _PERMISSIONS.items():
        subjects = [subject for subject, needed in checks.items() if needed == access]
        names = _name_ranges([each for each in subjects if isinstance(each, _Range)])
        if leases := [f"{each:x}" for each in subjects if isinstance(each, int)]:
            noun = "lease" if len(leases) == 1 else "leases"
            names.append(f"every key of {noun} {_join(_shorten(leases))}")
        if names:
            clauses.append(f"{permission} permission on {_join(names)}")
    text = ", and ".join(clauses)
    generated = (each for each in checks if isinstance(each, _Range) and each.is_generated)
    if prefix := _common_parent(generated):
        text += f" (the prefix {_quoted(prefix)} covers generated keys)"
    return text


def _checks(request: Message) -> Iterator[tuple[_Range | int, int]]:
    """Yield each range, and each ID of a lease whose keys etcd checks, with the access to it."""
    pending = [request]  # no recursion, because transactions nest to any depth
    while pending:
        match each := pending.pop():
            case pb.RangeRequest() | pb.WatchCreateRequest() | pb.Compare():
                yield _Range(each.key, each.range_end), _READ
            case pb.PutRequest():
                yield _Range(each.key), _WRITE | (_READ if each.prev_kv else 0)
                if each.lease:
                    yield each.lease, _WRITE
            case pb.DeleteRangeRequest():
                yield _Range(each.key, each.range_end), _WRITE | (_READ if each.prev_kv else 0)
            case pb.TxnRequest():
                pending += reversed([*each.compare, *each.success, *each.failure])
            case pb.RequestOp():
                pending += (operation for _, operation in each.ListFields())
            case pb.LeaseRevokeRequest() | pb.LeaseKeepAliveRequest():
                yield each.ID, _WRITE
            case pb.LeaseTimeToLiveRequest(keys=True):
                yield each.ID, _READ
            case _:  # it needs the root role, not a permission on keys
                pass


def _name_ranges(ranges: Sequence[_Range]) -> list[str]:
    """Name each range, or if there are too many, group them by the longest prefixes that fit.

    Listing only the first few would hide the one key that is outside of the user's prefix.
    """
    if len(ranges) <= MAX_NAMES:
        return list(map(str, ranges))
    groups: dict[bytes | _Range, list[_Range]] = {}
    for segments in range(MAX_SEGMENTS, 0, -1):
        groups = {}
        for each in ranges:
            groups.setdefault(each.parent(segments) or each, []).append(each)
        if len(groups) <= MAX_NAMES:
            break
    # Single keys come first, because "9 keys under 'a/' and 'b'" would read as two prefixes.
    return _shorten(list(map(_name_group, sorted(groups.values(), key=len))))


def _name_group(ranges: Sequence[_Range]) -> str:
    if len(ranges) == 1:
        return str(ranges[0])
    noun = "ranges" if any(each.end for each in ranges) else "keys"
    return f"{len(ranges)} {noun} under {_quoted(_common_parent(ranges))}"


def _common_parent(ranges: Iterable[_Range]) -> bytes:
    """Return the longest prefix that ends with a slash and contains all ranges, if any."""
    parents = [each.parent() for each in ranges]
    common = min(parents, default=b"")
    while not all(parent.startswith(common) for parent in parents):
        common = common[: common.rfind(b"/", 0, -1) + 1]
    return common


def _shorten(names: list[str]) -> list[str]:
    hidden = len(names) - MAX_NAMES
    return [*names[:MAX_NAMES], f"{hidden} more"] if hidden > 0 else names


def _join(names: Sequence[str]) -> str:
    *others, last = names
    return f"{', '.join(others)} and {last}" if others else last
