"""Key layouts for service instances, compatible with other frameworks.

A layout encodes an instance as keys and decodes them again. Third-party layouts are defined by the
frameworks that read them, which each class names.

An instance with weight 0 must get no traffic. If a format cannot express that weight to every
version of its readers, the instance gets no keys.

Before the keys are deleted, they are marked as leaving if the format has room for a mark that its
readers ignore. The mark lets watchers distinguish a graceful deregistration from a crash.
"""

import json
import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, Protocol
from urllib.parse import urlsplit

from ....base.text.nesting import check_depth
from ...errors import InvalidArgument
from ...stored_json import MAX_STORED_DEPTH, load_json
from .instance import WEIGHT_LIMIT, Instance

LEAVING: Final = "leaving"
WEIGHT: Final = "weight"
KRATOS_WEIGHT: Final = 100
"""go-kratos's default weight, which corresponds to our weight of 1."""


class Layout(Protocol):
    """The protocol for storing service instances as keys.

    Implement it to interoperate with a framework that has no built-in layout.
    """

    def prefix(self, service: str) -> str:
        """Return the key prefix of a service.

        Args:
            service: The name of the service.

        Returns:
            The prefix of every key that :meth:`write` returns for the service.
        """
        ...

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        """Encode an instance as keys and values.

        Args:
            service: The name of the service.
            instance: The instance to register.
            lease_id: The ID of the lease that the keys will be attached to.
            leaving: Whether the instance is about to deregister. A layout that cannot express this
                ignores it.

        Returns:
            The values by key. Empty if the instance should not be discoverable.
        """
        ...

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        """Decode a key under the service's prefix.

        Args:
            service: The name of the service.
            key: The full key, including the prefix.
            value: The value of the key.

        Returns:
            The instance and whether it is leaving, or None if the key does not represent an
            instance of this service.

        Raises:
            ValueError: The value is malformed. Callers treat any other exception the same way.
        """
        ...


@dataclass(frozen=True, slots=True)
class OwnLayout:
    """The default :class:`Layout`, compatible with etcd's resolver for gRPC-Go.

    ``<root>/<service>/<id>/<lease>`` holds ``{"Op": 0, "Addr": ..., "Metadata": ...}``. Go clients
    dial ``etcd:///<root>/<service>``. The lease ID gives each registration a unique key. Processes
    that share an ID count as one instance, which exists as long as any of them does.

    Args:
        root: The key prefix of all services, without a trailing slash.
    """

    root: str = "services"

    def prefix(self, service: str) -> str:
        """Return the key prefix of a service. See :meth:`Layout.prefix`."""
        return f"{self.root}/{service}/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        """Encode an instance as keys and values. See :meth:`Layout.write`."""
        fields: dict[str, Any] = {WEIGHT: instance.weight, "metadata": dict(instance.metadata)}
        if leaving:
            fields[LEAVING] = True
        value = {"Op": 0, "Addr": instance.address, "Metadata": fields}
        return {f"{self.prefix(service)}{instance.id}/{lease_id:x}": _json(value)}

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        """Decode a key under the service's prefix. See :meth:`Layout.read`."""
        name, *lease = key.removeprefix(self.prefix(service)).split("/")
        if len(lease) > 1 or not all(map(_is_hexadecimal, lease)):
            return None  # The key belongs to a nested service, such as "web/admin" under "web".
        found = _object(value)
        fields = found.get("Metadata")
        fields = fields if isinstance(fields, dict) else {}
        weight = _weight(fields.get(WEIGHT))
        instance = Instance(name, str(found["Addr"]), _metadata(fields), weight)
        return instance, bool(fields.get(LEAVING))


@dataclass(frozen=True, slots=True)
class KratosLayout:
    """The :class:`Layout` of go-kratos.

    ``<root>/<service>/<id>`` holds a go-kratos ``ServiceInstance``. The weight is multiplied by 100
    and stored in the metadata, unless the instance's metadata already has a ``weight`` field. A
    top-level ``weight`` field tells this client that the layout added the metadata field.

    Instances are not marked as leaving, because another process may have taken over the key.

    Args:
        root: The key prefix of all services, without a trailing slash.
        scheme: The scheme of the endpoint to register and look up, ``"grpc"`` or ``"http"``.
        version: The service version to register. Empty means no version.
    """

    root: str = "/microservices"
    scheme: str = "grpc"
    version: str = ""

    def prefix(self, service: str) -> str:
        """Return the key prefix of a service. See :meth:`Layout.prefix`."""
        return f"{self.root}/{service}/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        """Encode an instance as keys and values. See :meth:`Layout.write`."""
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
        """Decode a key under the service's prefix. See :meth:`Layout.read`."""
        found = _object(value)
        if found.get("name") != service:
            return None
        urls = [urlsplit(url) for url in found.get("endpoints") or ()]
        address = next((url.netloc for url in urls if url.scheme == self.scheme), None)
        if address is None:
            return None
        fields = dict(found.get("metadata") or {})
        weight = _weight(fields.get(WEIGHT), scale=KRATOS_WEIGHT)
        if WEIGHT in found:
            fields.pop(WEIGHT, None)
        return Instance(str(found["id"]), address, fields, weight), False


@dataclass(frozen=True, slots=True)
class GoZeroLayout:
    """The :class:`Layout` of go-zero.

    ``<service>/<lease>`` holds the address. The format has no IDs, metadata or weights, so an
    instance with weight 0 is not registered.
    """

    def prefix(self, service: str) -> str:
        """Return the key prefix of a service. See :meth:`Layout.prefix`."""
        return f"{service}/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        """Encode an instance as keys and values. See :meth:`Layout.write`."""
        return {f"{service}/{lease_id}": instance.address} if instance.weight else {}

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        """Decode a key under the service's prefix. See :meth:`Layout.read`."""
        if not key.removeprefix(self.prefix(service)).isdecimal():
            return None
        address = value.decode()
        return Instance(address, address), False


@dataclass(frozen=True, slots=True)
class SkyDnsLayout:
    """The :class:`Layout` of SkyDNS, which CoreDNS's etcd plugin serves as A, AAAA and SRV records.

    Service names are domain names: ``web.example.org`` is stored under
    ``/skydns/org/example/web/``. SkyDNS treats weight 0 as unset, so an instance with weight 0 is
    not registered.

    Args:
        root: The key prefix of all domains, without a trailing slash.
        ttl_seconds: The DNS TTL, which is how long resolvers may cache a record.
    """

    root: str = "/skydns"
    ttl_seconds: int = 5

    def prefix(self, service: str) -> str:
        """Return the key prefix of a service. See :meth:`Layout.prefix`."""
        return "/".join([self.root, *reversed(service.lower().strip(".").split("."))]) + "/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        """Encode an instance as keys and values. See :meth:`Layout.write`."""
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
        """Decode a key under the service's prefix. See :meth:`Layout.read`."""
        if "/" in key.removeprefix(self.prefix(service)):
            return None  # a subdomain
        found = _object(value)
        host = str(found["host"])
        address = f"[{host}]:{found['port']}" if ":" in host else f"{host}:{found['port']}"
        instance = Instance(address, address, weight=_weight(found.get(WEIGHT)) or 1)
        return instance, bool(found.get(LEAVING))


@dataclass(frozen=True, slots=True)
class TraefikLayout:
    """The :class:`Layout` of Traefik's etcd provider.

    Instances are registered as the servers of a load balancer. Configure the router that sends
    requests to the service separately. Service names must not contain ``/``, and an instance with
    weight 0 is not registered.

    Args:
        root: The provider's root key, without a trailing slash.
        scheme: The scheme of the server URLs.
    """

    root: str = "traefik"
    scheme: str = "http"

    def prefix(self, service: str) -> str:
        """Return the key prefix of a service. See :meth:`Layout.prefix`."""
        if "/" in service:
            raise InvalidArgument(f"service must not contain '/' for Traefik; got {service!r}")
        return f"{self.root}/http/services/{service}/loadBalancer/servers/"

    def write(
        self, service: str, instance: Instance, lease_id: int, *, leaving: bool = False
    ) -> Mapping[str, str]:
        """Encode an instance as keys and values. See :meth:`Layout.write`."""
        if not (instance.weight or leaving):
            return {}
        mark = f"#{LEAVING}" if leaving else ""  # A URL fragment is never sent to the server.
        server = f"{self.prefix(service)}{lease_id}"  # Traefik requires a numeric index.
        return {
            f"{server}/url": f"{self.scheme}://{instance.address}{mark}",
            f"{server}/weight": str(instance.weight or 1),
        }

    def read(self, service: str, key: str, value: bytes) -> tuple[Instance, bool] | None:
        """Decode a key under the service's prefix. See :meth:`Layout.read`."""
        if not key.endswith("/url"):
            return None
        url = urlsplit(value.decode())
        return Instance(url.netloc, url.netloc), url.fragment == LEAVING


def _json(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def _object(value: bytes) -> dict[str, Any]:
    found = load_json(value)
    check_depth(found, MAX_STORED_DEPTH)
    if not isinstance(found, dict):
        raise ValueError(f"value must be a JSON object; got {type(found).__name__}")
    return found


def _metadata(fields: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return an instance's metadata, which we nest under ``metadata`` and Go clients do not."""
    own = fields.get("metadata")
    return own if isinstance(own, dict) else fields


def _weight(value: Any, scale: int = 1) -> float:
    """Parse a weight written by any framework, falling back to 1 if it is invalid.

    ``scale`` is the stored value that corresponds to a weight of 1.
    """
    try:
        number = math.nan if isinstance(value, bool) else float(value) / scale
    except TypeError, ValueError, OverflowError:
        return 1
    if not abs(number) < WEIGHT_LIMIT:
        return 1
    return int(number) if number.is_integer() else number


def _is_hexadecimal(text: str) -> bool:
    return bool(text) and set(text) <= set("0123456789abcdef")


def _text(field: Any) -> str:
    return field if isinstance(field, str) else json.dumps(field)
