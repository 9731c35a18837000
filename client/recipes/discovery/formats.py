"""Which service a key belongs to, in the formats of this package and of others. No I/O."""

from __future__ import annotations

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
    """A layout, and how to tell all of its services."""

    layout: Layout
    prefix: str
    """What the keys of all services begin with; empty: nothing in particular."""
    service_of: Callable[[str], str | None]
    """The service that the rest of a key belongs to; None: the key stands for no instance."""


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
    """Return a format. ``root``: what its keys begin with; None: its default.

    Raises InvalidArgument if they begin with nothing in particular.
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
            raise InvalidArgument("root: go-zero's keys begin with the service's name")
        case _:
            return Format(GoZeroLayout(), "", _go_zero)
