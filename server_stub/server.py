"""The embeddable server: a member and its client ports, on a running event loop."""

import asyncio
import logging
import ssl
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, Self

from .acceptor import bind, bind_path, close_listener
from .api import debug_routes, gateway_routes, http_routes, services
from .api.call import ClientBytes
from .client_certificates import ANY_CALLER, CallerRules
from .config import Settings
from .config.values import Url
from .latencies import CALL_BOUNDS_SECONDS, Latencies
from .listener import GRPC_OVERHEAD_BYTES, Limits, Listener, Origins
from .member import lifecycle
from .member.member import Member
from .storage.data_dir import check_contents
from .system import socket_error_text
from .tls import Loaded, TlsError, client_port, keep_fresh

log = logging.getLogger(__name__)

GRACE_SECONDS: Final = 3.0
"""The time that in-flight calls get to finish at shutdown. A watch always uses all of it."""
GRPC_PINGS: Final = (7200.0, 20.0)
"""gRPC's default keepalive interval and timeout in seconds, which etcd uses if either flag is 0."""


class StartError(Exception):
    """A port or certificate problem that prevents the server from starting."""


class Server:
    """A member with its ports open.

    ``async with Server(settings) as server`` starts and stops it. Any number of servers can share
    an event loop. Signals and logging are process-wide, so :mod:`.process` handles them.
    """

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.member: Member
        """Set by :meth:`start`."""
        self.client_addresses: list[tuple[str, int]] = []
        """The addresses bound for ``--listen-client-urls``, in that order."""
        self._listeners: list[Listener] = []
        self._is_ready = False

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stop()

    async def start(self) -> None:
        """Open the data directory and the ports, and join the cluster.

        This returns when the server accepts client requests. It waits for a quorum without a
        timeout, so cancel the call to give up. Probes and metrics are served during that wait.

        It raises ``StartError`` and the errors of :func:`.lifecycle.open_member` and
        :func:`.lifecycle.join`. Nothing stays open after an error.
        """
        # This comes first because a self-signed certificate is written to the data directory.
        check_contents(self.settings.data_dir)
        self._is_ready = False
        tls, callers = self._tls()
        await _check_ports(self.settings)
        opened = await lifecycle.open_member(self.settings)
        self.member = opened.member
        try:
            client = await self._listen(tls, callers)
            self._set_alpn(tls)
            await lifecycle.join(opened)
        except BaseException:
            await self.stop()
            raise
        self._is_ready = client.accepts_http2 = True
        self._set_alpn(tls)

    async def stop(self, grace_seconds: float = 0.0) -> None:
        """Close all connections, giving in-flight calls ``grace_seconds``, and stop the member.

        This raises the errors of :func:`.lifecycle.stop`.
        """
        try:
            await self._close(grace_seconds)
        finally:
            await lifecycle.stop(self.member)

    async def abandon(self) -> None:
        """Stop like a killed process, without sending or committing anything more."""
        for listener in self._listeners:
            await listener.abort()
        self._listeners.clear()
        await lifecycle.abandon(self.member)

    async def failed(self) -> None:
        """Wait until the member fails or is removed. See :meth:`.member.Member.failed`."""
        await self.member.failed()

    def _tls(self) -> tuple[Loaded | None, CallerRules]:
        if self.settings.tls is None:
            return None, ANY_CALLER
        try:
            settings = self.settings
            urls = (
                *settings.listen_client_urls,
                *settings.listen_client_http_urls,
                *settings.listen_metrics_urls,
            )
            return client_port(self.settings.tls, [url.host for url in urls])
        except TlsError as error:
            raise StartError(str(error)) from error

    def _set_alpn(self, loaded: Loaded | None) -> None:
        if loaded is not None:
            self._with_alpn(loaded.context)
            self._with_alpn(loaded.context.successor or loaded.context)

    def _with_alpn(self, context: ssl.SSLContext) -> ssl.SSLContext:
        """Prefer HTTP/1.1 until the server is ready, because probes offer both protocols."""
        context.set_alpn_protocols(["h2", "http/1.1"] if self._is_ready else ["http/1.1", "h2"])
        return context

    async def _listen(self, loaded: Loaded | None, callers: CallerRules) -> Listener:
        """Open the client, HTTP and metrics ports, and return the client port's listener.

        That listener drops HTTP/2 connections before the handshake until the server is ready. A
        gRPC client then knows that its request was not sent, and safely uses another member.

        Raises:
            StartError: A port cannot be opened.
        """
        settings, methods, traffic = self.settings, services(self.member), ClientBytes()
        if settings.measures_calls:
            for method in methods.values():
                method.counts.durations = Latencies(CALL_BOUNDS_SECONDS)
        routes = http_routes(self.member, methods, traffic, lambda: self._is_ready)
        limits, origins = limits_of(settings), Origins(settings.host_whitelist, settings.cors)
        web = {**routes, **debug_routes(self.member)}
        if settings.json_gateway:
            web |= gateway_routes(self.member, methods, lambda: self._is_ready)
        is_shared = not settings.listen_client_http_urls
        served = web if is_shared else {}
        slow_seconds = settings.slow_request_seconds
        client = Listener(methods, served, limits, origins, callers, traffic, slow_seconds)
        client.accepts_http2 = False
        http = Listener({}, web, limits, origins, callers)
        metrics = Listener({}, routes, limits, origins, callers)
        tls = None if loaded is None else loaded.context
        if loaded is not None:
            reloaded = replace(loaded, make=lambda: self._with_alpn(loaded.make()))
            self.member.background.start(keep_fresh([reloaded]))
        self._listeners = [client, http, metrics]
        self.client_addresses = await self._open(client, settings.listen_client_urls, tls)
        await self._open(http, settings.listen_client_http_urls, tls)
        await self._open(metrics, settings.listen_metrics_urls, tls)
        return client

    async def _open(
        self, listener: Listener, urls: Sequence[Url], tls: ssl.SSLContext | None
    ) -> list[tuple[str, int]]:
        """Listen on each URL. A TLS URL and a plaintext URL may share an address."""
        bound: dict[tuple[str, int], tuple[str, int]] = {}
        for url in urls:
            if url.address not in bound:
                secure = {each.is_secure for each in urls if each.address == url.address}
                context, also_plain = tls if True in secure else None, len(secure) == 2
                bound[url.address] = await self._open_one(listener, url, context, also_plain)
        return [bound[url.address] for url in urls]

    async def _open_one(
        self, listener: Listener, url: Url, tls: ssl.SSLContext | None, also_plain: bool
    ) -> tuple[str, int]:
        try:
            if url.is_socket:
                return listener.listen_at(url.host, tls, also_plain=also_plain)
            return await listener.listen(url.host, url.port, tls, also_plain=also_plain)
        except OSError as error:
            raise StartError(_cannot_listen(url, error)) from error

    async def _close(self, grace_seconds: float) -> None:
        """Close all connections. Errors are only logged, so that the member still stops."""
        ends = (listener.close(grace_seconds) for listener in self._listeners)
        for error in await asyncio.gather(*ends, return_exceptions=True):
            if isinstance(error, BaseException):
                log.warning("failed to close a client connection", exc_info=error)
        self._listeners.clear()


async def _check_ports(settings: Settings) -> None:
    """Raise ``StartError`` for a port in use, before anything is read or written on disk.

    Each port is bound briefly with the same code that binds it later, because a host name can have
    unusable addresses, such as ``::1`` when IPv6 is disabled.
    """
    urls = (
        *settings.listen_client_urls,
        *settings.listen_client_http_urls,
        *settings.listen_metrics_urls,
        *settings.listen_peer_urls,
    )
    for url in urls:
        try:
            close_listener(bind_path(url.host) if url.is_socket else await bind(url.host, url.port))
        except OSError as error:
            raise StartError(_cannot_listen(url, error)) from error


def _cannot_listen(url: Url, error: OSError) -> str:
    reason = socket_error_text(error)
    return f"cannot listen on {url.host if url.is_socket else f'{url.host}:{url.port}'}: {reason}"


def limits_of(settings: Settings) -> Limits:
    """Return the listener limits for these settings."""
    pings = settings.grpc_keepalive_interval_seconds, settings.grpc_keepalive_timeout_seconds
    interval_seconds, timeout_seconds = pings if all(pings) else GRPC_PINGS
    return Limits(
        max_message_bytes=settings.max_request_bytes + GRPC_OVERHEAD_BYTES,
        max_concurrent_streams=settings.max_concurrent_streams,
        keepalive_min_seconds=settings.grpc_keepalive_min_time_seconds,
        keepalive_interval_seconds=interval_seconds,
        keepalive_timeout_seconds=timeout_seconds,
    )
