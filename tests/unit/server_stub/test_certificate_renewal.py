"""Certificates that are renewed while the server runs: new connections get the new ones."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding

from etcd_pinwheel.server_stub import tls
from etcd_pinwheel.server_stub.config import PeerTlsSettings, TlsSettings
from tests.support.certificates import Signed, sign
from tests.support.server_stub.inprocess.handshakes import client_context, shake_hands
from tests.support.waiting import eventually_async


class Port:
    """A client port whose certificate is watched."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.authority = sign(directory, "authority")
        self.server = sign(directory, "server", self.authority)
        settings = TlsSettings(
            cert_file=self.server.certificate_file,
            key_file=self.server.key_file,
            trusted_ca_file=self.authority.certificate_file,
        )
        self.loaded, _ = tls.client_port(settings)
        self.caller = sign(directory, "caller", self.authority)
        self.trust = directory / "trust"
        self.trust.write_bytes(self.authority.certificate_file.read_bytes())

    def shown_to(self, caller: Signed) -> x509.Certificate:
        """The certificate that the server shows; raises ``SSLError`` if it refuses the caller."""
        context = client_context(self.trust, caller.certificate_file)
        _, client = shake_hands(self.loaded.context, context)
        shown = client.getpeercert(binary_form=True)
        assert shown is not None
        return x509.load_der_x509_certificate(shown)


@pytest.fixture
async def port(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Port]:
    monkeypatch.setattr(tls, "FRESH_SECONDS", 0.001)
    port = Port(tmp_path)
    watching = asyncio.create_task(tls.keep_fresh([port.loaded]))
    yield port
    watching.cancel()


async def test_a_renewed_certificate(port: Port) -> None:
    assert port.shown_to(port.caller) == port.server.certificate
    renewed = sign(port.directory, "server", port.authority)
    await eventually_async(lambda: port.shown_to(port.caller) == renewed.certificate)


async def test_another_kind_of_key(port: Port) -> None:
    """OpenSSL would keep the old certificate next to the new one, and still present it."""
    renewed = with_rsa(port.server, port.authority)
    await eventually_async(lambda: port.shown_to(port.caller) == renewed)


async def test_a_half_written_file(port: Port, caplog: pytest.LogCaptureFixture) -> None:
    old = port.server.certificate
    renewed = sign(port.directory, "renewed", port.authority)
    whole = renewed.certificate_file.read_bytes()
    for content in (whole[:200], b"", whole):  # the last one does not fit the old key
        caplog.clear()
        port.server.certificate_file.write_bytes(content)
        await eventually_async(lambda: "keeping the previous ones: cannot use --" in caplog.text)
        assert port.shown_to(port.caller) == old
    renewed.key_file.replace(port.server.key_file)
    await eventually_async(lambda: port.shown_to(port.caller) == renewed.certificate)


async def test_a_replaced_authority_no_longer_counts(port: Port) -> None:
    other = sign(port.directory, "other")
    newcomer = sign(port.directory, "newcomer", other)
    with pytest.raises(ssl.SSLError):
        port.shown_to(newcomer)
    other.certificate_file.replace(port.authority.certificate_file)
    await eventually_async(lambda: is_accepted(port, newcomer))
    assert not is_accepted(port, port.caller)


async def test_members_dial_with_a_renewed_certificate(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tls, "FRESH_SECONDS", 0.001)
    authority = sign(tmp_path, "authority")
    member = sign(tmp_path, "member", authority)
    files = (member.certificate_file, member.key_file, authority.certificate_file)
    peer = tls.peer_tls(
        PeerTlsSettings(cert_file=files[0], key_file=files[1], trusted_ca_file=files[2])
    )
    renewed = with_rsa(member, authority)  # while it waits for a quorum, nobody watches the files
    watching = asyncio.create_task(tls.keep_fresh(peer.loaded))

    def shown() -> set[bytes | None]:
        assert peer.server is not None
        assert peer.client is not None
        return {end.getpeercert(binary_form=True) for end in shake_hands(peer.server, peer.client)}

    await eventually_async(lambda: shown() == {renewed.public_bytes(Encoding.DER)})
    watching.cancel()


def is_accepted(port: Port, caller: Signed) -> bool:
    try:
        port.shown_to(caller)
    except ssl.SSLError:
        return False
    return True


def with_rsa(old: Signed, authority: Signed) -> x509.Certificate:
    """Replace a certificate by one with an RSA key."""
    key = rsa.generate_private_key(65537, 2048)
    directory, name = old.certificate_file.parent, old.certificate_file.stem
    return sign(directory, name, authority, key=key).certificate
