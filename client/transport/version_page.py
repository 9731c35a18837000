"""Version lookup through ``GET /version``, which etcd serves without authentication."""

import socket
from contextlib import suppress
from typing import Final, NoReturn
lazy import json

from ...base.environment import unix_family
from ..config import Config
from ..endpoints import Endpoint
from .http2.proxy import connect_through
from .http2.setup import ConnectionSetup, connection_setup

_MAX_BYTES: Final = 16 * 1024


def read_version(config: Config, endpoint: Endpoint) -> str:
    """Return a member's etcd version, such as ``3.7.4``. Blocks for at most a few seconds.

    Raises OSError, ValueError, KeyError or ProxyRefused. OSError includes the case that the port
    serves no HTTP (``--listen-client-http-urls``).
    """
    setup = connection_setup(config, endpoint)
    with connect_for_http(setup) as connection:
        request = f"GET /version HTTP/1.0\r\nHost: {setup.authority}\r\n\r\n"
        connection.sendall(request.encode("latin-1"))
        response = b""
        while len(response) < _MAX_BYTES and (part := connection.recv(_MAX_BYTES)):
            response += part
    version = json.loads(response.partition(b"\r\n\r\n")[2])["etcdserver"]
    return str(version)


def connect_for_http(setup: ConnectionSetup) -> socket.socket:
    """Return a connected socket, wrapped in TLS if the endpoint uses it."""
    if setup.is_unix:
        connection = socket.socket(unix_family())
        connection.settimeout(setup.connect_seconds)
    else:
        connection = socket.create_connection(setup.host_and_port, setup.connect_seconds)
    try:
        if setup.is_unix:
            connection.connect(setup.address)
        if setup.proxy is not None:
            steps = connect_through(setup.proxy, setup.address)
            connection.sendall(next(steps))
            with suppress(StopIteration):
                while True:
                    steps.send(connection.recv(_MAX_BYTES) or _lost())
        if setup.tls is None:
            return connection
        setup.tls.set_alpn_protocols(["http/1.1"])
        return setup.tls.wrap_socket(connection, server_hostname=setup.server_name)
    except BaseException:
        connection.close()
        raise


def _lost() -> NoReturn:
    raise ConnectionError("the proxy closed the connection")
