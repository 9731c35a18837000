"""python-etcd3's ``Endpoint``, and its translation to ``Client`` settings."""

import re
from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import Any, Final, TypeAlias

lazy import grpc

from ...base import environment
from ...client import endpoints
from ...client.endpoints import Tls
lazy from ...client.transport.grpcio.channels import credentials_of

Options: TypeAlias = Sequence[tuple[str, Any]]
"""grpcio's channel arguments."""

_RESOLVER: Final = re.compile(r"^(ipv4:|ipv6:|dns:///)")
"""The scheme prefixes of grpcio targets. Applications use the first two to list several hosts."""
_WITH_PORT: Final = re.compile(r"(\[.*\]|[^:]*):(\d+)")
_NAME_OVERRIDE: Final = "grpc.ssl_target_name_override"
_SIZE_LIMITS: Final = {"grpc.max_receive_message_length", "grpc.max_send_message_length"}
"""Message size limits that applications raise for grpcio. ``Client`` does not need them."""


class Endpoint:
    """The address and TLS settings of one member.

    The balancer routes calls regardless of ``fail`` and ``is_failed``. That state only decides
    which endpoint the client's ``channel`` connects to.
    """

    def __init__(
        self,
        host: str,
        port: int | str,
        secure: bool = True,
        creds: grpc.ChannelCredentials | Tls | None = None,
        time_retry: float = 300.0,
        opts: Options | None = None,
    ) -> None:
        """Describe an endpoint without connecting to it.

        Args:
            host: The host name or IP address.
            port: The client port.
            secure: Use TLS.
            creds: Credentials from ``get_secure_creds`` or ``grpc.ssl_channel_credentials``, or a
                ``Tls``.
            time_retry: Seconds for which ``is_failed`` is true after ``fail``.
            opts: grpcio channel arguments, as ``(name, value)`` pairs.

        Raises:
            ValueError: ``creds`` is of another kind, is missing although ``secure`` is true, or is
                given although ``secure`` is false.
        """
        if secure and creds is None:
            raise ValueError("creds is required for TLS; pass secure=False for plaintext")
        if creds is not None and not secure:
            raise ValueError("creds would be unused; pass secure=True for TLS, or remove creds")
        self.host = host
        self.netloc = f"{host}:{port}"
        self.secure = secure
        self.protocol = "https" if secure else "http"
        self.credentials = creds
        self.time_retry = time_retry
        self.in_use = False
        self.last_failed = 0.0
        self.options = dict(opts or ())
        self.native = self._to_native()
        """The equivalent ``Client`` endpoint."""

    def _to_native(self) -> endpoints.Endpoint:
        if self.netloc.startswith("unix:"):
            url = self.netloc.replace("unix", "unixs", 1) if self.secure else self.netloc
        else:
            url = f"{self.protocol}://{self.netloc}"
        if not self.secure:
            return endpoints.Endpoint(url)
        tls = _tls_of(self.credentials)
        name = self.options.get(_NAME_OVERRIDE, tls.server_name)
        return endpoints.Endpoint(url, Tls(tls.ca, tls.cert, tls.key, name, tls.key_password))

    @cached_property
    def channel(self) -> grpc.Channel:
        """A grpcio channel to this endpoint for the application's stubs, created on first use."""
        options = list(self.options.items())
        if (isolation := endpoints.active_isolation()) and not isolation.allows(self.native.target):
            target = endpoints.Endpoint(isolation.url).target
            return grpc.insecure_channel(target, [("grpc.enable_http_proxy", 0), *options])
        if self.native.tls is None:
            return grpc.insecure_channel(self.netloc, options)
        return grpc.secure_channel(self.netloc, credentials_of(self.native.tls), options)

    def use(self) -> grpc.Channel:
        """Mark the endpoint as in use.

        Returns:
            Its grpcio channel.

        Raises:
            ValueError: The endpoint is marked as failed.
        """
        if self.is_failed():
            raise ValueError(f"{self} is marked as failed")
        self.in_use = True
        return self.channel

    def fail(self) -> None:
        """Mark the endpoint as failed for ``time_retry`` seconds."""
        self.in_use, self.last_failed = False, environment.wall_time()

    def is_failed(self) -> bool:
        """Return whether the endpoint failed within the last ``time_retry`` seconds."""
        return environment.wall_time() < self.last_failed + self.time_retry

    def close(self) -> None:
        """Close the grpcio channel, if one was created."""
        if "channel" in vars(self):
            self.channel.close()

    def __str__(self) -> str:
        return f"Endpoint({self.protocol}://{self.netloc})"


def addresses(host: str | Iterable[str], port: int | str) -> list[tuple[str, int | str]]:
    """Parse a list or a comma-separated string of hosts into ``(host, port)`` pairs.

    ``port`` applies to the hosts that have no port.
    """
    # A non-iterable host is an ipaddress object.
    is_single = isinstance(host, str) or not isinstance(host, Iterable)
    names = _RESOLVER.sub("", str(host)).split(",") if is_single else list(map(str, host))
    # Check this first. Otherwise a comma in a password would leak half of it into an error.
    for name in names:
        if not name.strip().startswith("unix:"):
            endpoints.reject_credentials("host", name)
    found: list[tuple[str, int | str]] = []
    for name in filter(None, map(str.strip, names)):
        if match := _WITH_PORT.fullmatch(name):
            found.append((match[1], match[2]))
        else:
            is_bare_ipv6 = re.fullmatch(r"[0-9a-fA-F.]*:[0-9a-fA-F.:]*", name)
            found.append((f"[{name}]" if is_bare_ipv6 else name, port))
    return found


def grpc_options_of(given: Iterable[Endpoint]) -> dict[str, Any]:
    """Return the channel arguments that require the grpcio transport."""
    return {
        name: value
        for endpoint in given
        for name, value in endpoint.options.items()
        if name not in _SIZE_LIMITS and name != _NAME_OVERRIDE
    }


def _tls_of(credentials: Any) -> Tls:
    """Extract the certificates from grpcio credentials, which have no public accessor."""
    if isinstance(credentials, Tls):
        return credentials
    try:
        ssl = credentials._credentials
        return Tls(ssl._pem_root_certificates, ssl._certificate_chain, ssl._private_key)
    except AttributeError:
        raise ValueError(
            "creds must be a Tls, or come from get_secure_creds or grpc.ssl_channel_credentials; "
            f"got {credentials!r}"
        ) from None
