"""grpcio channel setup, and the translation of channel states and errors.

Each grpcio channel serves a single connection. grpcio could reconnect by itself, but it would keep
the original certificates, use a backoff that no call can shorten, and resolve the address at most
every 30 seconds. So a grpcio channel whose connection failed or was lost is replaced, at a time
that :class:`.Channel` decides.
"""

import json
import os
import re
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any, Final, TypeAlias
from urllib.parse import quote

import grpc

from ....http2.delivery import Delivery
from ....protos.errors import Code
from ....protos.rpc import Rpc
from ...channel.connection import MAX_RESPONSE_BYTES
from ...channel.endpoint_view import ConnectivityState
from ...channel.failure_reason import (
    IF_CLIENT_CERTIFICATE,
    IF_PEER_PORT,
    IF_PLAINTEXT,
    IF_TLS,
    NOT_HTTP2,
    SERVER_CLOSED,
    TLS_UNSUPPORTED,
    UNTRUSTED_CERTIFICATE,
    name_mismatch,
)
from ...channel.subchannel import Subchannel
from ...config import ChannelArgument, Config
from ...config_sources.proxy import parse_proxy
from ...endpoints import Endpoint, Tls, resolved_socket, tls_name
from ...runtime.addresses import format_address
from ...runtime.flow import CLOSED_BEFORE_SEND, AttemptFailed
from ..certificates import Certificates, read_certificates
lazy from ..key_cache import KeyCache

Options: TypeAlias = Sequence[tuple[str, ChannelArgument]]

SPARE_FILES: Final = 8
"""The free file descriptors that a new channel requires. grpcio 1.86 needs four to start."""
_CONNECT_TIMEOUT: Final = "grpc.min_reconnect_backoff_ms"


@dataclass(frozen=True, slots=True)
class ChannelSetup:
    """The arguments for creating a grpcio channel."""

    target: str
    options: Options
    credentials: grpc.ChannelCredentials | None
    """None for a plaintext connection."""
    server_name: str = ""
    """The name that the server's certificate must match. Empty without TLS."""
    has_own_timeout: bool = False
    """Whether ``grpc_options`` sets the timeout of a connection attempt."""


def open_channel(api: Any, setup: ChannelSetup, subchannel: Subchannel) -> Any:
    """Create a subchannel's channel with ``api``, which is ``grpc`` or ``grpc.aio``."""
    target, options = setup.target, dict(setup.options)
    # A gRPC target cannot mix IP families, so grpcio resolves a dual-stack host again
    if len(subchannel.addresses) == 1:
        # The address replaces the name, which stays the authority and the TLS identity
        authority = options.get("grpc.ssl_target_name_override", target)
        options.setdefault("grpc.default_authority", authority)
        address = format_address(subchannel.addresses[0]).replace("%", "%25")
        target = f"ipv6:{address}" if address.startswith("[") else f"ipv4:{address}"
    # grpcio has one limit for the whole attempt, and none for the handshake alone
    if subchannel.handshake_seconds and not setup.has_own_timeout:
        options[_CONNECT_TIMEOUT] = _ms(subchannel.handshake_seconds)
    if setup.credentials is None:
        return api.insecure_channel(target, tuple(options.items()))
    return api.secure_channel(target, setup.credentials, tuple(options.items()))


def check_files() -> None:
    """Raise OSError if file descriptors are nearly exhausted. grpcio would abort the process."""
    with ExitStack() as opened:
        for _ in range(SPARE_FILES):
            opened.enter_context(open(os.devnull, "rb", buffering=0))


def channel_setup(
    config: Config, endpoint: Endpoint, keys: Callable[[], KeyCache] | None = None
) -> ChannelSetup:
    """Return the setup for an endpoint. Raises ConfigError when a certificate cannot be read."""
    tls = config.tls_of(endpoint)
    options = dict(_options(config))
    host = endpoint.target.rpartition(":")[0]
    absolute_name = host if host.endswith(".") else ""
    if tls is not None and (name := tls.server_name or _name_of_unix(endpoint) or absolute_name):
        options["grpc.ssl_target_name_override"] = tls_name(name)
        options["grpc.default_authority"] = tls_name(name)
    options |= config.grpc_options
    credentials = None if tls is None else credentials_of(tls, keys() if keys else None)
    asked = options.get("grpc.ssl_target_name_override", host)
    server_name = "" if tls is None else str(asked)
    has_own_timeout = _CONNECT_TIMEOUT in config.grpc_options
    target = _target_of(endpoint)
    return ChannelSetup(target, tuple(options.items()), credentials, server_name, has_own_timeout)


def _target_of(endpoint: Endpoint) -> str:
    """Return a target URI. The working directory's name may contain ``%``, ``?`` or ``#``."""
    path = resolved_socket(endpoint)
    return f"unix:{quote(os.fsencode(path), safe='/:')}" if path else endpoint.target


def _proxy_options(url: str) -> Options:
    # Credentials go in a header, so that they do not depend on how grpcio parses a URL
    proxy = parse_proxy(url)
    host = f"[{proxy.host}]" if ":" in proxy.host else proxy.host
    options = [("grpc.http_proxy", f"http://{host}:{proxy.port}")]
    if proxy.authorization:
        header = f"Proxy-Authorization:Basic {proxy.authorization}"
        options.append(("grpc.http_connect_headers", header))
    return options


def _options(config: Config) -> Options:
    options: list[tuple[str, ChannelArgument]] = [
        # Channels with equal arguments would share one connection, and its backoff
        ("grpc.use_local_subchannel_pool", 1),
        # One connection, to the first address that accepts it; see ConnectivityTracker
        ("grpc.lb_policy_name", "pick_first"),
        ("grpc.service_config_disable_resolution", 1),
        # The client retries by itself. gRPC leaks a call that is canceled during its own retry
        # after a GOAWAY, and the channel then never shuts down.
        ("grpc.enable_retries", 0),
        ("grpc.enable_http_proxy", 0 if config.proxy is None else 1),
        ("grpc.client_idle_timeout_ms", 2**31 - 1),
        ("grpc.max_send_message_length", -1),
        ("grpc.max_receive_message_length", config.max_receive_bytes),
        ("grpc.service_config", _service_config()),
        # grpcio's connect timeout is the larger of this minimum and its next backoff, which has 20%
        # jitter. The backoff between attempts is controlled by ReconnectBackoff instead.
        (_CONNECT_TIMEOUT, _ms(config.connect_timeout)),
        ("grpc.initial_reconnect_backoff_ms", _ms(config.connect_timeout * 0.8)),
        ("grpc.dns_ares_query_timeout", _ms(config.connect_timeout)),
    ]
    if config.proxy is not None:
        options += _proxy_options(config.proxy)
    if config.keepalive_time is not None:
        options += [
            ("grpc.keepalive_time_ms", _ms(config.keepalive_time)),
            ("grpc.keepalive_timeout_ms", _ms(config.keepalive_timeout)),
            # Without this it takes a minute to notice a peer whose process is stopped
            ("grpc.http2.ping_timeout_ms", _ms(config.keepalive_timeout)),
            ("grpc.http2.max_pings_without_data", 0),
            ("grpc.keepalive_permit_without_calls", 0),
        ]
    return options


def _service_config() -> str:
    methods = []
    for rpc, size in MAX_RESPONSE_BYTES.items():
        name = {"service": rpc.path.split("/")[1], "method": rpc.name}
        methods.append({"name": [name], "maxResponseMessageBytes": size})
    return json.dumps({"methodConfig": methods})


def _ms(seconds: float) -> int:
    return round(min(max(1.0, seconds * 1000), 2**31 - 1))


def _name_of_unix(endpoint: Endpoint) -> str | None:
    return "localhost" if endpoint.url.startswith("unixs:") else None


def credentials_of(tls: Tls, keys: KeyCache | None = None) -> grpc.ChannelCredentials:
    """Convert TLS settings to grpcio channel credentials. Raises ConfigError."""
    pems = read_certificates(tls)
    key = (keys or KeyCache()).load(tls, pems, Certificates.decrypted_key)
    return grpc.ssl_channel_credentials(pems.ca, key, pems.cert)


_MAKERS: Final = {
    (False, False): "unary_unary",
    (False, True): "unary_stream",
    (True, True): "stream_stream",
}


def multi_callable(channel: Any, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
    """Return the grpcio multi-callable for an RPC on a channel."""
    make = getattr(channel, _MAKERS[rpc.client_streaming, rpc.server_streaming])
    made: Callable[..., Any] = make(
        rpc.path,
        request_serializer=rpc.request.SerializeToString,
        response_deserializer=rpc.reply.FromString,
    )
    return made


DIAGNOSE_SECONDS: Final = 0.2
"""The timeout of the call that asks a failing channel for the cause."""

_CODES = {status: Code(status.value[0]) for status in grpc.StatusCode}


CLOSE_SECONDS: Final = 5.0
"""The maximum time that closing waits for grpcio's own threads or tasks. They take up to 0.2 s."""


def not_connected() -> AttemptFailed:
    """Return the failure of a call that would make grpcio reconnect, perhaps to another cluster."""
    return AttemptFailed(Code.UNAVAILABLE, CLOSED_BEFORE_SEND, Delivery.NOT_PROCESSED)


def call_failed(error: grpc.RpcError) -> AttemptFailed:
    """Convert a grpcio error to AttemptFailed.

    The traceback is dropped because it would keep the grpcio call alive as long as the error, and
    with it the connection, even after the client is closed.
    """
    error.__traceback__ = None
    text = error.details() or ""
    code = _CODES.get(error.code(), Code.UNKNOWN)
    return AttemptFailed(code, text)


def connect_failure(text: str, server_name: str = "") -> str:
    """Extract the reason for a connection failure from grpcio's message, and add the likely fix."""
    reason = text.partition("last error: ")[2] or text
    hints = (IF_PLAINTEXT, IF_CLIENT_CERTIFICATE) if server_name else (IF_TLS, IF_PEER_PORT)
    explanations = {  # the wording differs between grpcio's releases
        "Hostname Verification Check failed|is not in peer certificate": name_mismatch(server_name),
        "CERTIFICATE_VERIFY_FAILED": UNTRUSTED_CERTIFICATE,
        "WRONG_VERSION_NUMBER": TLS_UNSUPPORTED,
        "http1.x server|ALPN|NO_APPLICATION_PROTOCOL": f"{NOT_HTTP2}; {IF_PEER_PORT}",
        "Socket closed|reset by peer|Broken pipe|End of TCP stream|Handshake read failed": (
            "; ".join((SERVER_CLOSED, *hints))
        ),
    }
    for pattern, explanation in explanations.items():
        if re.search(pattern, reason):
            return f"{explanation} ({reason})"
    return reason


class ConnectivityTracker:
    """Derives the state of a channel's single connection from grpcio's connectivity states.

    grpcio reports only the latest state, so any state may have been skipped.
    """

    __slots__ = ("_before",)

    def __init__(self) -> None:
        self._before: grpc.ChannelConnectivity | None = None

    def update(self, connectivity: grpc.ChannelConnectivity) -> ConnectivityState | None:
        """Return the state to report, or None if there is nothing to report.

        READY means connected, FAILING that the attempt failed, and CLOSED that the connection was
        lost.
        """
        before, self._before = self._before, connectivity
        match connectivity:
            case grpc.ChannelConnectivity.READY:
                return ConnectivityState.READY
            case grpc.ChannelConnectivity.TRANSIENT_FAILURE:
                return ConnectivityState.FAILING
            case grpc.ChannelConnectivity.IDLE if before is not None:
                return ConnectivityState.CLOSED
            case grpc.ChannelConnectivity.CONNECTING if before is grpc.ChannelConnectivity.READY:
                return ConnectivityState.CLOSED
        return None
