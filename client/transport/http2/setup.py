"""Connection settings for an endpoint: address, server name and certificates."""

import os
from collections.abc import Callable, Iterable
from typing import Any, Final, NamedTuple
lazy import ssl
lazy from importlib.util import find_spec

from ....base import environment
from ....base.environment import unix_family
from ....protos.rpc import Rpc
from ...channel.connection import MAX_RESPONSE_BYTES, EarlyRequest
from ...config import Config
from ...endpoints import Endpoint, resolved_socket, tls_name
from ...errors import ConfigError
from ...paths import full_path
from ...runtime.addresses import Address, numeric_addresses
from .request_heads import RequestHeads
lazy from ....base.text.pem_files import trust
lazy from ...config_sources.proxy import Proxy, parse_proxy
lazy from ...endpoints import Tls as TlsFiles
lazy from ..certificates import Certificates, read_certificates
lazy from ..key_cache import KeyCache
lazy from .tls import Tls


class ConnectionSetup(NamedTuple):
    """The settings for connecting to one endpoint."""

    address: str
    """``host:port``, or the path of a unix socket."""
    is_unix: bool
    authority: str
    """The ``:authority`` header of requests."""
    server_name: str
    """The name that the server's certificate must match. Empty without TLS."""
    tls: "ssl.SSLContext | None"
    proxy: "Proxy | None"
    connect_seconds: float
    keepalive_seconds: float | None
    keepalive_timeout_seconds: float
    max_receive_bytes: int
    addresses: tuple[Address, ...] = ()
    """The addresses to dial. If there are none, the dialer resolves the host."""
    early_request: EarlyRequest | None = None
    handshake_seconds: float = 0.0
    """The time limit once the server has accepted the connection, if that is longer."""
    on_accepted: Callable[[], None] = lambda: None
    may_close: Callable[[float], bool] | None = None
    """Decides whether a ping that is overdue after this many seconds ends the connection."""

    @property
    def accepted_seconds(self) -> float:
        """The time limit of an attempt that the server has accepted."""
        return max(self.connect_seconds, self.handshake_seconds)

    def tls_layer(self) -> Tls | None:
        """Return the TLS layer for a new connection, or None for plaintext."""
        if self.tls is None:
            return None
        return Tls(self.tls, self.server_name)

    def max_bytes(self, rpc: Rpc[Any, Any]) -> int:
        """Return the size limit for an RPC's responses."""
        return min(self.max_receive_bytes, MAX_RESPONSE_BYTES.get(rpc, self.max_receive_bytes))

    def heads(self, rpc: Rpc[Any, Any]) -> RequestHeads:
        """Return a new header block cache for an RPC."""
        return RequestHeads(rpc.path, self.authority, secure=self.tls is not None)

    @property
    def host_and_port(self) -> tuple[str, int]:
        """The address to dial, which is the proxy's if one is configured."""
        if self.proxy is not None:
            return self.proxy.host, self.proxy.port
        host, _, port = self.address.rpartition(":")
        return host.strip("[]"), int(port)

    def known_addresses(self) -> list[Address]:
        """Return the addresses to dial, or an empty list if the host has to be resolved."""
        if self.is_unix:
            return [(unix_family(), self.address)]
        return list(self.addresses) or numeric_addresses(*self.host_and_port)


def connection_setup(
    config: Config, endpoint: Endpoint, keys: Callable[[], KeyCache] | None = None
) -> ConnectionSetup:
    """Return the setup for an endpoint. Raises ConfigError if TLS cannot be set up.

    ``keys`` returns the client's cache. Its TLS contexts are shared, so they must not be changed.
    """
    tls = config.tls_of(endpoint)
    if tls is not None:
        environment.reject_in_simulation("TLS", "test it with LocalCluster(tls=True)")
    is_unix = endpoint.url.startswith("unix")
    address = resolved_socket(endpoint) or endpoint.target.removeprefix("unix:")
    name = "" if tls is None else tls.server_name or ""
    host = "localhost" if is_unix else address.rpartition(":")[0].strip("[]")
    return ConnectionSetup(
        address=address,
        is_unix=is_unix,
        authority=name or ("localhost" if is_unix else address),
        server_name="" if tls is None else tls_name(name or host),
        tls=None if tls is None else _context(tls, keys() if keys else KeyCache()),
        proxy=None if config.proxy is None or is_unix else parse_proxy(config.proxy),
        connect_seconds=config.connect_timeout,
        keepalive_seconds=config.keepalive_time,
        keepalive_timeout_seconds=config.keepalive_timeout,
        max_receive_bytes=config.max_receive_bytes,
    )


_ROOTS_VARIABLE: Final = "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH"


def _context(files: TlsFiles, keys: KeyCache) -> ssl.SSLContext:
    _ = Tls  # imported now, so that no connection has to import it
    pems = read_certificates(files)
    context = keys.load(files, pems, _context_with_key)
    _load_authorities(context, pems.ca)  # also into a cached context: the system may have new ones
    if (name := files.server_name) is not None:
        try:
            context.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), server_hostname=tls_name(name))
        except (ValueError, TypeError, OSError) as error:
            raise ConfigError("server_name", f"must be a host name; got {name!r}") from error
    return context


def _context_with_key(pems: Certificates) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_alpn_protocols(["h2"])
    # As in grpcio, an intermediate CA can be trusted without its root
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    pems.load_key_pair(context)
    return context


def _load_authorities(context: ssl.SSLContext, ca: bytes | None) -> None:
    variable = os.environ.get(_ROOTS_VARIABLE) if ca is None else None
    try:
        if ca is not None:
            trust(context, ca)
        elif variable:
            context.load_verify_locations(variable)
        else:
            context.load_default_certs()
            for authorities in _grpcio_ca_bundles():
                context.load_verify_locations(authorities)
    except OSError as error:
        setting, what = (_ROOTS_VARIABLE, full_path(variable)) if variable else ("ca", "the CAs")
        raise ConfigError(setting, f"cannot load {what}: {error.strerror}") from error


def _grpcio_ca_bundles() -> Iterable[str]:
    """Yield the CA bundle that ships with grpcio. Minimal container images have no other."""
    found = find_spec("grpc")
    for folder in (found and found.submodule_search_locations) or ():
        path = os.path.join(folder, "_cython", "_credentials", "roots.pem")
        if os.path.exists(path):
            yield path
