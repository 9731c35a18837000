"""``--insecure-skip-tls-verify`` before servers that may have no TLS: a password stays secret."""

import socket
import struct
import threading
from contextlib import suppress

import pytest

from etcd_pinwheel.cli.program import run
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.client.forwarder import Forwarder
from tests.support.real_etcds import ETCD

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]

CLIENT_HELLO = b"\x16"
ALERT = b"\x15\x03\x03\x00\x02\x02\x28"  # handshake_failure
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


def reset(connection):
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()


def say_nothing(connection):
    """Leave it open."""


def warn(connection):
    connection.sendall(ALERT)


def fails(*words, timeout="1s"):
    return run([f"--command-timeout={timeout}", *words, *READ], "pinwheel") != 0


def test_requested_tls_never_falls_back_to_plaintext(guarded_etcd, capfd):
    with Front(guarded_etcd.endpoint, close) as front:
        address = f"--endpoints={front.endpoint}"
        assert fails(address, "--insecure-transport=false", timeout="4s")
        assert "the server closed the connection" in capfd.readouterr().err
        assert front.heard == b""
        assert run([address, *READ], "pinwheel") == 0
        assert b"secret" in front.heard


def test_a_tls_alert_counts_as_tls_support(guarded_etcd):
    with Front(guarded_etcd.endpoint, warn) as front:
        assert fails(f"--endpoints={front.endpoint}")
        assert front.heard == b""


@pytest.mark.timing
@pytest.mark.parametrize("meet", [reset, say_nothing])
def test_plaintext_proxies_are_detected(guarded_etcd, meet):
    """Scripts went through them when the flag did not try TLS."""
    with Front(guarded_etcd.endpoint, meet) as front:
        words = (f"--endpoints={front.endpoint}", "--dial-timeout=1s")
        assert fails(*words, "--insecure-transport=false")
        assert front.heard == b""
        assert run([*words, *READ], "pinwheel") == 0


def test_servers_are_probed_concurrently(guarded_etcd):
    both = threading.Barrier(2, timeout=10)

    def meet(connection):
        with suppress(threading.BrokenBarrierError):
            both.wait()
        close(connection)

    with (
        Front(guarded_etcd.endpoint, meet) as one,
        Front(guarded_etcd.endpoint, meet) as other,
    ):
        words = (f"--endpoints={one.endpoint},{other.endpoint}", "--dial-timeout=20s", *READ)
        assert run([*words], "pinwheel") == 0
    assert not both.broken


def test_a_tls_server_that_aborts_the_handshake_gets_no_password(tmp_path):
    """It may be too busy for a handshake."""
    server = sign(tmp_path, "server", by=sign(tmp_path, "authority"))
    files = (f"--cert-file={server.certificate_file}", f"--key-file={server.key_file}")
    with (
        LocalMember(*files, binary=ETCD, client_scheme="https") as member,
        Front(member.endpoint, close) as front,
    ):
        assert fails(f"--endpoints={front.endpoint}", timeout="4s")
        assert front.heard.startswith(b"PRI * HTTP/2.0")  # it was asked what it speaks
        assert b"secret" not in front.heard
