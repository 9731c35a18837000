"""python-etcd3's endpoints, and the settings of a ``Client`` that they stand for."""

from __future__ import annotations

import re
import time
from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import Any, Final, TypeAlias

from ...client import endpoints
from ...client.endpoints import Tls
from . import lazy_grpc as grpc

Options: TypeAlias = Sequence[tuple[str, Any]]
"""grpcio's channel arguments."""

_RESOLVER: Final = re.compile(r"^(ipv4:|ipv6:|dns:///)")
"""The scheme prefixes of grpcio targets. Applications use the first two to list several hosts."""
_WITH_PORT: Final = re.compile(r"(\[.*\]|[^:]*):(\d+)")
_NAME_OVERRIDE: Final = "grpc.ssl_target_name_override"
_NOT_NEEDED: Final = {"grpc.max_receive_message_length", "grpc.max_send_message_length"}
"""Programs raise these limits of grpcio's, which the client does not have."""


class Endpoint:
    """The address of a member.

    The client's balancer decides where calls go. ``fail`` and ``is_failed`` are a record for the
    program, and decide only where the client's ``channel`` leads.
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
        """``creds``: as ``get_secure_creds`` or ``grpc.ssl_channel_credentials`` make them."""
        if secure and creds is None:
            raise ValueError("creds: TLS credentials are needed, or secure=False")
        self.host = host
        self.netloc = f"{host}:{port}"
        self.secure = secure
        self.protocol = "https" if secure else "http"
        self.credentials = creds
        self.time_retry = time_retry
        self.in_use = False
        self.last_failed = 0.0
        self.options = dict(opts or ())
        self.own = self._as_the_clients()
        """The same, as a ``Client`` takes it."""

    def _as_the_clients(self) -> endpoints.Endpoint:
        if self.netloc.startswith("unix:"):
            url = self.netloc.replace("unix", "unixs", 1) if self.secure else self.netloc
        else:
            url = f"{self.protocol}://{self.netloc}"
        if not self.secure:
            return endpoints.Endpoint(url)
        tls = _tls_of(self.credentials)
        name = self.options.get(_NAME_OVERRIDE, tls.server_name)
        return endpoints.Endpoint(url, Tls(tls.ca, tls.cert, tls.key, name))

    @cached_property
    def channel(self) -> grpc.Channel:
        """A channel of grpcio's to it, for the program's own stubs; made when first used."""
        options = list(self.options.items())
        if self.own.tls is None:
            return grpc.insecure_channel(self.netloc, options)
        from ...client.transport.grpcio.channels import credentials_of

        return grpc.secure_channel(self.netloc, credentials_of(self.own.tls), options)

    def use(self) -> grpc.Channel:
        """Return its channel. Raises ValueError while it counts as failed."""
        if self.is_failed():
            raise ValueError(f"{self} has failed")
        self.in_use = True
        return self.channel

    def fail(self) -> None:
        """Record that it has failed."""
        self.in_use, self.last_failed = False, time.time()

    def is_failed(self) -> bool:
        """Return whether it has failed within the last ``time_retry`` seconds."""
        return time.time() < self.last_failed + self.time_retry

    def close(self) -> None:
        """Close its channel, if it has one."""
        if "channel" in vars(self):
            self.channel.close()

    def __str__(self) -> str:
        return f"Endpoint({self.protocol}://{self.netloc})"


def addresses(host: str | Iterable[str], port: int | str) -> list[tuple[str, int | str]]:
    """Return host and port of each member in a list, or in a text with commas.

    ``port`` is for those that have none.
    """
    is_one = isinstance(host, str) or not isinstance(host, Iterable)  # or an ip_address
    names = _RESOLVER.sub("", str(host)).split(",") if is_one else list(map(str, host))
    for name in names:  # first, because a comma in a password would put half of it in an error
        if not name.strip().startswith("unix:"):
            endpoints.reject_credentials("host", name)
    found: list[tuple[str, int | str]] = []
    for name in filter(None, map(str.strip, names)):
        if whole := _WITH_PORT.fullmatch(name):
            found.append((whole[1], whole[2]))
        else:
            is_bare_ipv6 = re.fullmatch(r"[0-9a-fA-F.]*:[0-9a-fA-F.:]*", name)
            found.append((f"[{name}]" if is_bare_ipv6 else name, port))
    return found


def grpc_options_of(given: Iterable[Endpoint]) -> dict[str, Any]:
    """Return the channel arguments that only grpcio can follow; then it carries the calls."""
    return {
        name: value
        for endpoint in given
        for name, value in endpoint.options.items()
        if name not in _NOT_NEEDED and name != _NAME_OVERRIDE
    }


def _tls_of(credentials: Any) -> Tls:
    """Return the certificates in grpcio's credentials, which have no public way to read them."""
    if isinstance(credentials, Tls):
        return credentials
    try:
        ssl = credentials._credentials
        return Tls(ssl._pem_root_certificates, ssl._certificate_chain, ssl._private_key)
    except AttributeError:
        wanted = "those of get_secure_creds or grpc.ssl_channel_credentials, or a Tls, are needed"
        raise ValueError(f"creds: {wanted}, not {credentials!r}") from None
