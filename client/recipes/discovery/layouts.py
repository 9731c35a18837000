"""How instances are stored, so that other programs find them.

Each layout says which keys an instance has, and reads them again. Formats of others are theirs: the
docstrings name who reads them. Where a weight of 0 cannot be said, or not to all versions of a
reader, such an instance has no keys: it should get no calls. Before its keys are deleted, they are
marked as leaving where their readers ignore that, so that views do not take it for a crash.
"""

from __future__ import annotations

import json
import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, Protocol
from urllib.parse import urlsplit

from ...errors import InvalidArgument
from .instance import Instance

LEAVING: Final = "leaving"
WEIGHT: Final = "weight"
KRATOS_WEIGHT: Final = 100
"""What go-kratos gives an instance that names no weight: so that is what a weight of 1 is there."""


class Layout(Protocol):
    """Where the instances of a service are, and in which form."""

    def prefix(self, service: str) -> str:
        """Return what all keys of a service begin with."""
        ...

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        """Return the keys and values of an instance; none if it should not be found.

        ``leaving``: it is about to go. A layout that cannot say so ignores it.
        """
        ...

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        """Return the instance that a key stands for, and whether it is leaving; None: none.

        Raises ValueError for a value in another form.
        """
        ...


@dataclass(frozen=True, slots=True)
class OwnLayout:
    """The layout of this package, which Go's gRPC finds, too.

    ``<root>/<service>/<id>/<lease>`` holds ``{"Op": 0, "Addr": ..., "Metadata": ...}``. Go programs
    dial ``etcd:///<root>/<service>``. The lease in the key gives every registration a key of its
    own: processes with the same id are one instance, which is there while any of them is.
    """

    root: str = "services"

    def prefix(self, service: str) -> str:
        return f"{self.root}/{service}/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        fields: dict[str, Any] = {WEIGHT: instance.weight, "metadata": dict(instance.metadata)}
        if leaving:
            fields[LEAVING] = True
        value = {"Op": 0, "Addr": instance.address, "Metadata": fields}
        return {f"{self.prefix(service)}{instance.id}/{lease_id:x}": _json(value)}

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        name, *lease = key.removeprefix(self.prefix(service)).split("/")
        if len(lease) > 1 or not all(map(_is_hexadecimal, lease)):
            return None  # it belongs to a service whose name begins with this one's
        found = _object(value)
        fields = found.get("Metadata")
        fields = fields if isinstance(fields, dict) else {}
        weight = _weight(fields.get(WEIGHT))
        instance = Instance(name, str(found["Addr"]), _metadata(fields), weight)
        return instance, bool(fields.get(LEAVING))


@dataclass(frozen=True, slots=True)
class KratosLayout:
    """The layout of go-kratos: ``<root>/<service>/<id>`` holds its ``ServiceInstance``.

    The weight is in its metadata, a hundredfold, unless the instance has such a field itself. A
    field ``weight`` beside the metadata tells views that it is none of the instance's own. One that
    leaves does not say so: the key may be that of another process by now.
    """

    root: str = "/microservices"
    scheme: str = "grpc"
    """Of the endpoint: ``grpc`` or ``http``."""
    version: str = ""

    def prefix(self, service: str) -> str:
        return f"{self.root}/{service}/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        fields = {WEIGHT: instance.weight * KRATOS_WEIGHT, **instance.metadata}
        value: dict[str, Any] = {
            "id": instance.id,
            "name": service,
            "version": self.version,
            "metadata": {key: _text(field) for key, field in fields.items()},
            "endpoints": [f"{self.scheme}://{instance.address}?isSecure=false"],
        }
        if WEIGHT not in instance.metadata:
            value[WEIGHT] = instance.weight
        return {f"{self.prefix(service)}{instance.id}": _json(value)}

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        found = _object(value)
        if found.get("name") != service:
            return None
        urls = [urlsplit(url) for url in found.get("endpoints") or ()]
        address = next((url.netloc for url in urls if url.scheme == self.scheme), None)
        if address is None:
            return None
        fields = dict(found.get("metadata") or {})
        weight = _weight(fields.get(WEIGHT), usual=KRATOS_WEIGHT)
        if WEIGHT in found:
            fields.pop(WEIGHT, None)
        return Instance(str(found["id"]), address, fields, weight), False


@dataclass(frozen=True, slots=True)
class GoZeroLayout:
    """The layout of go-zero: ``<service>/<lease>`` holds the address."""

    def prefix(self, service: str) -> str:
        return f"{service}/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        return {f"{service}/{lease_id}": instance.address} if instance.weight else {}

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        if not key.removeprefix(self.prefix(service)).isdecimal():
            return None
        address = value.decode()
        return Instance(address, address), False


@dataclass(frozen=True, slots=True)
class SkyDnsLayout:
    """The layout of SkyDNS, from which CoreDNS's plugin ``etcd`` answers A, AAAA and SRV queries.

    A service is a domain name: ``web.example.org`` is under ``/skydns/org/example/web/``. A weight
    of 0 means there that none is set.
    """

    root: str = "/skydns"
    ttl_seconds: int = 5
    """How long resolvers may cache an answer."""

    def prefix(self, service: str) -> str:
        return "/".join([self.root, *reversed(service.lower().strip(".").split("."))]) + "/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        if not (instance.weight or leaving):
            return {}
        value = {
            "host": instance.host,
            "port": instance.port,
            WEIGHT: instance.weight or 1,
            "ttl": self.ttl_seconds,
        }
        if leaving:
            value[LEAVING] = True
        return {f"{self.prefix(service)}{lease_id:x}": _json(value)}

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        if "/" in key.removeprefix(self.prefix(service)):
            return None  # a subdomain
        found = _object(value)
        host = str(found["host"])
        address = f"[{host}]:{found['port']}" if ":" in host else f"{host}:{found['port']}"
        instance = Instance(address, address, weight=_weight(found.get(WEIGHT)) or 1)
        return instance, bool(found.get(LEAVING))


@dataclass(frozen=True, slots=True)
class TraefikLayout:
    """The layout of Traefik's etcd provider: the servers of a load balancer.

    The router that sends requests to the service is configured elsewhere.
    """

    root: str = "traefik"
    scheme: str = "http"

    def prefix(self, service: str) -> str:
        if "/" in service:
            raise InvalidArgument(f"service: Traefik's names have no '/': {service!r}")
        return f"{self.root}/http/services/{service}/loadBalancer/servers/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        if not (instance.weight or leaving):
            return {}
        mark = f"#{LEAVING}" if leaving else ""  # a fragment is never sent to a server
        server = f"{self.prefix(service)}{lease_id}"  # Traefik needs a number there
        return {
            f"{server}/url": f"{self.scheme}://{instance.address}{mark}",
            f"{server}/weight": str(instance.weight or 1),
        }

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        if not key.endswith("/url"):
            return None
        url = urlsplit(value.decode())
        return Instance(url.netloc, url.netloc), url.fragment == LEAVING


def _json(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def _object(value: bytes) -> dict[str, Any]:
    found = json.loads(value)
    if not isinstance(found, dict):
        raise ValueError(f"a JSON object is needed, not {found!r}")
    return found


def _metadata(fields: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return an instance's metadata; that of a Go program is not within ours."""
    own = fields.get("metadata")
    return own if isinstance(own, dict) else fields


def _weight(value: Any, usual: int = 1) -> float:
    """Return a weight as some program has written it; 1 if it cannot be read.

    ``usual``: what stands for 1 there.
    """
    try:
        number = math.nan if isinstance(value, bool) else float(value) / usual
    except (TypeError, ValueError, OverflowError):
        return 1
    if not abs(number) < 2**63:  # Go's largest; the sum of some larger ones would be infinite
        return 1
    return int(number) if number.is_integer() else number


def _is_hexadecimal(text: str) -> bool:
    return bool(text) and set(text) <= set("0123456789abcdef")


def _text(field: Any) -> str:
    return field if isinstance(field, str) else json.dumps(field)
