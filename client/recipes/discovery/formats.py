"""Derivation of the service name from a key, for each supported layout (sans-I/O)."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from ...errors import InvalidArgument
from .layouts import (
    GoZeroLayout,
    KratosLayout,
    Layout,
    OwnLayout,
    SkyDnsLayout,
    TraefikLayout,
)

_LEASE: Final = re.compile("[0-9a-f]+")


@dataclass(frozen=True, slots=True)
class Format:
    """A layout, plus the information needed to enumerate all of its services."""

    layout: Layout
    prefix: str
    """The key prefix shared by all services, or empty if there is none."""
    service_of: Callable[[str], str | None]
    """Maps a key without the prefix to its service, or to None if the key is not an instance."""


def _own(rest: str) -> str | None:
    parts = rest.split("/")
    has_lease = len(parts) > 2 and _LEASE.fullmatch(parts[-1])
    return "/".join(parts[: -2 if has_lease else -1]) or None


def _kratos(rest: str) -> str | None:
    return rest.rpartition("/")[0] or None


def _skydns(rest: str) -> str | None:
    return ".".join(reversed(rest.split("/")[:-1])) or None


def _traefik(rest: str) -> str | None:
    service, _, server = rest.partition("/loadBalancer/servers/")
    return service if server.endswith("/url") else None


def _go_zero(rest: str) -> str | None:
    service, _, lease = rest.rpartition("/")
    return service if lease.isdecimal() else None


FORMATS: Final = ("own", "kratos", "go-zero", "skydns", "traefik")


def format_of(name: str, root: str | None) -> Format:
    """Return the named format with a key root, or with its default root if ``root`` is None.

    Raises InvalidArgument if a root is given for go-zero, which has none.
    """
    given = None if root is None else root.rstrip("/")
    match name:
        case "own":
            own = OwnLayout() if given is None else OwnLayout(given)
            return Format(own, f"{own.root}/", _own)
        case "kratos":
            kratos = KratosLayout() if given is None else KratosLayout(given)
            return Format(kratos, f"{kratos.root}/", _kratos)
        case "skydns":
            skydns = SkyDnsLayout() if given is None else SkyDnsLayout(given)
            return Format(skydns, f"{skydns.root}/", _skydns)
        case "traefik":
            traefik = TraefikLayout() if given is None else TraefikLayout(given)
            return Format(traefik, f"{traefik.root}/http/services/", _traefik)
        case _ if given is not None:
            raise InvalidArgument(
                "root cannot be set for go-zero, whose keys start with the service name; "
                f"got {root!r}"
            )
        case _:
            return Format(GoZeroLayout(), "", _go_zero)
