"""The HTTP headers that identify a member to its peers, and the admission checks on them.

IDs are hexadecimal. The statuses and texts of rejections are etcd's, because etcd compares them.
No rejection uses 403: an etcd that gets it for a message assumes that it was removed, and stops.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final, Self

from ..version import OLDEST_PEER_VERSION, Release, release_of

CLUSTER_ID: Final = "x-etcd-cluster-id"
VERSION: Final = "x-server-version"
TARGET: Final = "x-raft-to"
_SENDER: Final = "x-server-from"
_OLDEST_VERSION: Final = "x-min-cluster-version"
_URLS: Final = "x-peerurls"
_APPLY_RULES: Final = "x-pinwheel-rules"
"""Sent by bundled members that know etcd's apply rules; see :mod:`..apply.rules`.

Releases 1.0 and 1.1 switch their cluster to the legacy rules if a bundled peer omits it.
"""
_PRODUCT: Final = "etcd-pinwheel"
_MAX_URLS: Final = 16
TOO_OLD: Final = (
    "the peer runs etcd-pinwheel 0.2.0, whose data would diverge;"
    " stop all members, upgrade all of them, and start them again"
)
ANONYMOUS_HEADERS: Final = {"user-agent": _PRODUCT}
"""The headers of a server that has no member ID yet."""
JSON: Final = {"content-type": "application/json"}
PROTOBUF: Final = {"content-type": "application/protobuf"}

Headers = Mapping[str, str]
"""HTTP headers, with lowercase names."""


class Rejected(Exception):
    """The rejection of a peer's request, which is also logged."""

    def __init__(self, status: int, text: str, reason: str = "", *, event: str = "") -> None:
        """``text`` goes to the caller. ``reason`` is logged, with etcd's log message ``event``."""
        super().__init__(reason or text)
        self.status = status
        self.text = text
        self.event = event


@dataclass(frozen=True, slots=True)
class Program:
    """The server software that another member runs."""

    release: Release
    is_bundled: bool
    """Whether it is the bundled server rather than etcd."""

    @classmethod
    def of(cls, headers: Headers) -> Self:
        """Identify the program from the headers of a request or of a stream's response."""
        return cls(_parse_release(headers, VERSION), is_bundled(headers))


@dataclass(frozen=True, slots=True)
class Caller:
    """The member that sent a request."""

    id: int
    urls: tuple[str, ...]
    program: Program


@dataclass(slots=True)
class Identity:
    """The identity that this member presents to its peers."""

    id: int
    cluster_id: int
    version: str
    urls: Sequence[str] = ()

    def of_request(self) -> dict[str, str]:
        """Return the headers for a request to another member."""
        return {
            **ANONYMOUS_HEADERS,
            _SENDER: f"{self.id:x}",
            CLUSTER_ID: f"{self.cluster_id:x}",
            VERSION: self.version,
            _OLDEST_VERSION: OLDEST_PEER_VERSION,
            _URLS: ",".join(self.urls),
            _APPLY_RULES: "etcd",
        }

    def of_response(self) -> dict[str, str]:
        """Return the headers that every response carries."""
        return {
            "server": _PRODUCT,
            CLUSTER_ID: f"{self.cluster_id:x}",
            VERSION: self.version,
            _APPLY_RULES: "etcd",
        }

    def is_same_cluster(self, headers: Headers) -> bool:
        """Return whether a request or response has this member's cluster ID."""
        return headers.get(CLUSTER_ID) == f"{self.cluster_id:x}"

    def admit(self, headers: Headers) -> Caller:
        """Return the caller, or raise ``Rejected`` if it may not exchange Raft messages here."""
        program, sender = Program.of(headers), headers.get(_SENDER, "")
        if not program.is_bundled and (
            program.release < release_of(OLDEST_PEER_VERSION)
            or _parse_release(headers, _OLDEST_VERSION) > release_of(self.version)
        ):
            raise Rejected(
                HTTPStatus.PRECONDITION_FAILED,
                "incompatible version",
                f"the caller is etcd {headers.get(VERSION) or '(no version)'}; this member is"
                f" {self.version} and requires {OLDEST_PEER_VERSION} or later",
                event="failed version compatibility check",
            )
        self.check_cluster(headers)
        if is_too_old(headers):
            raise Rejected(
                HTTPStatus.PRECONDITION_FAILED,
                "incompatible version",
                TOO_OLD,
                event="failed version compatibility check",
            )
        caller_id = _parse_id(sender)
        if caller_id in (0, self.id):
            text = f"the caller sent an invalid member ID: {sender!r}"
            raise Rejected(HTTPStatus.BAD_REQUEST, "invalid from", text)
        urls = filter(None, headers.get(_URLS, "").split(",")[:_MAX_URLS])
        return Caller(caller_id, tuple(urls), program)

    def check_cluster(self, headers: Headers) -> None:
        """Raise ``Rejected`` for a request from another cluster."""
        if not self.is_same_cluster(headers):
            raise Rejected(
                HTTPStatus.PRECONDITION_FAILED,
                "cluster ID mismatch",
                f"the caller is in a different cluster: {headers.get(CLUSTER_ID, '')[:16]}",
                event="request cluster ID mismatch",
            )

    def check_target(self, target: str) -> None:
        """Raise ``Rejected`` for a request that is addressed to another member."""
        if _parse_id(target) != self.id:
            raise Rejected(
                HTTPStatus.PRECONDITION_FAILED,
                "to field mismatch",
                f"the request is addressed to another member: {target[:16]}",
                event="ignored streaming request; ID mismatch",
            )


def is_bundled(headers: Headers) -> bool:
    """Return whether a request or response comes from the bundled server rather than etcd."""
    return _PRODUCT in (headers.get("user-agent"), headers.get("server"))


def is_too_old(headers: Headers) -> bool:
    """Return whether a member's request or response comes from a server with only legacy rules."""
    return is_bundled(headers) and _APPLY_RULES not in headers


def _parse_id(text: str) -> int:
    """Parse a member ID. Return 0 if it is invalid."""
    try:
        number = int(text, 16)
    except ValueError:
        return 0
    return number if 0 < number < 1 << 64 else 0


def _parse_release(headers: Headers, name: str) -> Release:
    """Parse the release in a header. As in etcd, the default is 2.0."""
    try:
        return release_of(headers.get(name, ""))
    except ValueError:
        return 2, 0
