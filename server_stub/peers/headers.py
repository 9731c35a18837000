"""What members say about themselves in the headers of their requests, and who is admitted.

Ids are hexadecimal. Statuses and texts of refusals are etcd's, whose members compare them. None is
403: an etcd that gets it for a message takes itself for removed, and stops.
"""

from __future__ import annotations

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
"""Sent by bundled members that know etcd's apply rules; see :mod:`..apply.rules`."""
_PRODUCT: Final = "etcd-pinwheel"
_MAX_URLS: Final = 16
OF_A_STRANGER: Final = {"user-agent": _PRODUCT}
"""The headers of a server that has no id yet."""
JSON: Final = {"content-type": "application/json"}
PROTOBUF: Final = {"content-type": "application/protobuf"}

Headers = Mapping[str, str]
"""By their names in lower case."""


class Rejected(Exception):
    """A request that is refused, with a line in the log."""

    def __init__(self, status: int, text: str, reason: str = "", *, event: str = "") -> None:
        """``text`` is for the caller, ``reason`` for the log, under etcd's words ``event``."""
        super().__init__(reason or text)
        self.status = status
        self.text = text
        self.event = event


@dataclass(frozen=True, slots=True)
class Program:
    """What another member runs."""

    release: Release
    is_bundled: bool
    """Whether it is the bundled server, and not etcd."""
    is_legacy: bool = False
    """Whether it is an earlier bundled server, which has only the legacy apply rules."""

    @classmethod
    def of(cls, headers: Headers) -> Self:
        """Read it from a request, or from the answer to that for a stream."""
        bundled = is_bundled(headers)
        return cls(_release_in(headers, VERSION), bundled, bundled and _APPLY_RULES not in headers)


@dataclass(frozen=True, slots=True)
class Caller:
    """The member that has sent a request."""

    id: int
    urls: tuple[str, ...]
    program: Program


@dataclass(slots=True)
class Identity:
    """This member, as it tells others."""

    id: int
    cluster_id: int
    version: str
    urls: Sequence[str] = ()

    def of_request(self) -> dict[str, str]:
        """Return the headers of a request to another member."""
        return {
            **OF_A_STRANGER,
            _SENDER: f"{self.id:x}",
            CLUSTER_ID: f"{self.cluster_id:x}",
            VERSION: self.version,
            _OLDEST_VERSION: OLDEST_PEER_VERSION,
            _URLS: ",".join(self.urls),
            _APPLY_RULES: "etcd",
        }

    def of_response(self) -> dict[str, str]:
        """Return the headers of every answer."""
        return {
            "server": _PRODUCT,
            CLUSTER_ID: f"{self.cluster_id:x}",
            VERSION: self.version,
            _APPLY_RULES: "etcd",
        }

    def is_same_cluster(self, headers: Headers) -> bool:
        """Return whether a request or an answer names this member's cluster."""
        return headers.get(CLUSTER_ID) == f"{self.cluster_id:x}"

    def admit(self, headers: Headers) -> Caller:
        """Return who calls, if it may take part in Raft here. Raises ``Rejected``."""
        program, sender = Program.of(headers), headers.get(_SENDER, "")
        if not program.is_bundled and (
            program.release < release_of(OLDEST_PEER_VERSION)
            or _release_in(headers, _OLDEST_VERSION) > release_of(self.version)
        ):
            raise Rejected(
                HTTPStatus.PRECONDITION_FAILED,
                "incompatible version",
                f"the caller is etcd {headers.get(VERSION) or 'of no version'}; this member is"
                f" {self.version}, and works with {OLDEST_PEER_VERSION} and later",
                event="failed version compatibility check",
            )
        self.check_cluster(headers)
        caller_id = _id_in(sender)
        if caller_id in (0, self.id):
            text = f"the caller says that it is member {sender!r}"
            raise Rejected(HTTPStatus.BAD_REQUEST, "invalid from", text)
        urls = filter(None, headers.get(_URLS, "").split(",")[:_MAX_URLS])
        return Caller(caller_id, tuple(urls), program)

    def check_cluster(self, headers: Headers) -> None:
        """Raise ``Rejected`` for a request from another cluster."""
        if not self.is_same_cluster(headers):
            raise Rejected(
                HTTPStatus.PRECONDITION_FAILED,
                "cluster ID mismatch",
                f"the caller is in another cluster, {headers.get(CLUSTER_ID, '')[:16]}",
                event="request cluster ID mismatch",
            )

    def check_target(self, target: str) -> None:
        """Raise ``Rejected`` for what is meant for another member."""
        if _id_in(target) != self.id:
            raise Rejected(
                HTTPStatus.PRECONDITION_FAILED,
                "to field mismatch",
                f"the caller wants member {target[:16]}, not this one",
                event="ignored streaming request; ID mismatch",
            )


def is_bundled(headers: Headers) -> bool:
    """Return whether a request or an answer is of this server, and not of etcd."""
    return _PRODUCT in (headers.get("user-agent"), headers.get("server"))


def _id_in(text: str) -> int:
    """Return an id; 0 for what is none."""
    try:
        number = int(text, 16)
    except ValueError:
        return 0
    return number if 0 < number < 1 << 64 else 0


def _release_in(headers: Headers, name: str) -> Release:
    """Return the release in a header; without one it is 2.0, as in etcd."""
    try:
        return release_of(headers.get(name, ""))
    except ValueError:
        return 2, 0
