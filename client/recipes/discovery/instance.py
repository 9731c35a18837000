"""Service instances, and validation of service discovery arguments."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from ...arguments import is_text, whole_number
from ...errors import InvalidArgument
from ...stored_json import MAX_STORED_DEPTH, dump_json, load_json
from .address import port_of

MAX_WEIGHT = 1_000_000
WEIGHT_LIMIT: Final = 2**63
"""The bound on weights from other frameworks: Go's int64. Larger weights could sum to infinity."""
MAX_METADATA_DEPTH: Final = MAX_STORED_DEPTH - 2
"""The default layout wraps the metadata in two objects."""


@dataclass(frozen=True, slots=True)
class Instance:
    """A registered instance of a service.

    Args:
        id: The unique ID within the service. It is the address unless the instance chose an ID.
        address: The instance's ``host:port``.
        metadata: Application-defined JSON data.
        weight: The instance's relative share of picks. An instance with weight 0 is never picked.
            Other frameworks may register fractional weights.
        stale: Whether the registration disappeared without a graceful deregistration, or the
            instance is known only from the cache file. See :class:`.Services`.

    Raises:
        ValueError: The address has no port up to 65535, or the weight is negative or 2**63 or more.
    """

    id: str
    address: str
    metadata: Mapping[str, Any] = field(default_factory=dict)
    weight: float = 1
    stale: bool = False

    def __post_init__(self) -> None:
        """Reject instances that callers could not use, since any application can register one."""
        if port_of(self.address) is None:
            raise ValueError(f"address must be host:port; got {self.address!r:.100}")
        if not 0 <= self.weight < WEIGHT_LIMIT:
            raise ValueError(f"weight must be non-negative and below 2**63; got {self.weight}")

    @property
    def host(self) -> str:
        """The host part of the address, without the brackets of an IPv6 address."""
        return self.address.rpartition(":")[0].strip("[]")

    @property
    def port(self) -> int:
        """The port of the address."""
        return int(self.address.rpartition(":")[2])

    def __hash__(self) -> int:
        return hash((self.id, self.address))


def check_instance(
    address: str, instance_id: str | None, metadata: Mapping[str, Any] | None, weight: float
) -> Instance:
    """Validate registration arguments, and return the instance. Raises InvalidArgument."""
    name = address if instance_id is None else instance_id
    if not is_text(name) or not name or "/" in name:
        raise InvalidArgument(f"id must be a non-empty string without '/'; got {name!r}")
    try:
        fields = load_json(dump_json(dict(metadata or {}), MAX_METADATA_DEPTH))
    except (TypeError, ValueError) as error:
        raise InvalidArgument(f"metadata must be JSON-serializable: {error}") from None
    return Instance(name, address, fields, whole_number("weight", weight, 0, MAX_WEIGHT))


def check_service(name: str) -> str:
    """Validate and return a service name. Raises InvalidArgument."""
    if not is_text(name) or not name or name.startswith("/") or name.endswith("/"):
        raise InvalidArgument(
            f"service must be a non-empty name that does not start or end with '/'; got {name!r}"
        )
    return name


def check_share(share: float) -> float:
    """Validate and return the ``protected_share`` threshold. Raises InvalidArgument."""
    if not isinstance(share, int | float) or not 0 <= share <= 1:
        raise InvalidArgument(f"protected_share must be a number from 0 to 1; got {share!r}")
    return share
