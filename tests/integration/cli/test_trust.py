"""``--insecure-skip-tls-verify`` before servers that may have no TLS: a password stays secret."""

import socket
import threading
from contextlib import suppress

import pytest

from etcd_pinwheel.cli.program import run
from tests.support.client.forwarder import Forwarder

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]

CLIENT_HELLO = b"\x16"
READ = ("--insecure-skip-tls-verify", "--user=root:secret", "get", "a")


class Front(Forwarder):
    """A way to a server, on which ``meet`` gets the connections that begin with TLS."""

    def __init__(self, target, meet):
        self.heard = b""
        self._meet = meet
        super().__init__(target)

    def _forward(self, source, target):
        with suppress(OSError):
            while data := source.recv(65536):
                if data.startswith(CLIENT_HELLO):
                    self._meet(source)
                    return
                self.heard += data
                target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)


def close(connection):
    connection.shutdown(socket.SHUT_RDWR)


def say_nothing(connection):
    """Leave it open."""


def fails(*words):
    return run(["--command-timeout=1s", *words, *READ], "pinwheel") != 0


@pytest.mark.parametrize("meet", [close, say_nothing])
def test_a_failed_handshake_never_leads_to_plaintext(guarded_etcd, meet):
    with Front(guarded_etcd.endpoint, meet) as front:
        assert fails(f"--endpoints={front.endpoint}", "--dial-timeout=1s")
        assert front.heard == b""
        assert run([f"--endpoints=http://{front.endpoint}", *READ], "pinwheel") == 0
        assert b"secret" in front.heard


def test_servers_are_probed_concurrently(guarded_etcd):
    both_arrived = threading.Event()
    both = threading.Barrier(2, both_arrived.set, timeout=10)

    def meet(connection):
        if not both_arrived.is_set():  # the client's own handshakes follow
            with suppress(threading.BrokenBarrierError):
                both.wait()
        close(connection)

    with (
        Front(guarded_etcd.endpoint, meet) as one,
        Front(guarded_etcd.endpoint, meet) as other,
    ):
        words = (f"--endpoints={one.endpoint},{other.endpoint}", "--dial-timeout=20s")
        assert fails(*words)
    assert both_arrived.is_set()
