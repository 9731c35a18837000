"""One instance of a service."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ...arguments import is_text, whole_number
from ...errors import InvalidArgument

MAX_WEIGHT = 1_000_000


@dataclass(frozen=True, slots=True)
class Instance:
    """One instance of a service, as it has registered."""

    id: str
    """What tells it from the others: its address, unless it chose another id."""
    address: str
    """Where it is reached: ``host:port``."""
    metadata: Mapping[str, Any] = field(default_factory=dict)
    weight: float = 1
    """Its share of the picks, beside the weights of the others; 0: it gets none. Other programs
    may register fractions."""
    stale: bool = False
    """Whether its registration is gone although it has not left, or it is known only from the local
    copy; see :class:`.Services`."""

    def __post_init__(self) -> None:
        """Raise ValueError for what a caller could not use, whatever program has registered it."""
        port = self.address.rpartition(":")[2]
        if not port.isascii() or not port.isdecimal() or self.weight < 0:
            raise ValueError(f"host:port and a weight are needed: {self.address} {self.weight}")

    @property
    def host(self) -> str:
        """The address without the port, and without an IPv6 address's brackets."""
        return self.address.rpartition(":")[0].strip("[]")

    @property
    def port(self) -> int:
        return int(self.address.rpartition(":")[2])

    def __hash__(self) -> int:
        return hash((self.id, self.address))


def check_instance(
    address: str, instance_id: str | None, metadata: Mapping[str, Any] | None, weight: float
) -> Instance:
    """Return the instance that a program registers. Raises InvalidArgument."""
    name = address if instance_id is None else instance_id
    if not is_text(name) or not name or "/" in name:
        raise InvalidArgument(f"id: a text without '/' is needed, not {name!r}")
    try:
        fields = json.loads(json.dumps(dict(metadata or {}), allow_nan=False))
    except (TypeError, ValueError) as error:
        raise InvalidArgument(f"metadata: it has to be what JSON has: {error}") from None
    return Instance(name, address, fields, whole_number("weight", weight, 0, MAX_WEIGHT))


def check_service(name: str) -> str:
    """Return the name of a service. Raises InvalidArgument."""
    if not is_text(name) or not name or name.startswith("/") or name.endswith("/"):
        raise InvalidArgument(f"service: a name is needed, not {name!r}")
    return name


def check_share(share: float) -> float:
    """Return the share of instances above which they are kept. Raises InvalidArgument."""
    if not isinstance(share, int | float) or not 0 <= share <= 1:
        raise InvalidArgument(f"protected_share: a number from 0 to 1 is needed, not {share!r}")
    return share
