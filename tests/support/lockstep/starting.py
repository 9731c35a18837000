"""The client port of a member that has started without its peer."""

import http.client
from contextlib import ExitStack, closing
from pathlib import Path

from etcd_pinwheel.server_stub.local import LocalMember, ReservedPorts
from tests.support.waiting import eventually

START_SECONDS = 60.0


def metrics_while_starting(binary: Path | None, timeout_seconds: float = START_SECONDS) -> str:
    """Return the HTTP status of ``/metrics``, or ``no response`` after ``timeout_seconds``."""
    with ExitStack() as stack:
        ports = ReservedPorts(3)
        stack.callback(ports.release)
        client, peer, absent = ports.numbers
        cluster = f"a=http://127.0.0.1:{peer},b=http://127.0.0.1:{absent}"
        member = LocalMember(binary=binary, name="a", ports=(client, peer), cluster=cluster)
        stack.callback(member.close)
        member.launch()

        def status():
            assert member.is_alive, member.output
            return _status(member.endpoint, timeout_seconds)

        return eventually(
            status, START_SECONDS, ignoring=ConnectionError, message=lambda: member.output
        )


def _status(endpoint: str, timeout_seconds: float) -> str:
    with closing(http.client.HTTPConnection(endpoint, timeout=timeout_seconds)) as connection:
        try:
            connection.request("GET", "/metrics")
            return str(connection.getresponse().status)
        except TimeoutError:
            return "no response"
