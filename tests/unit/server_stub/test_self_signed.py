"""Certificates that the server makes: made once, for this host, and readable by the owner only."""

import os
import ssl
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.config import TlsSettings
from etcd_pinwheel.server_stub.self_signed import ensure_certificate
from etcd_pinwheel.server_stub.tls import TlsError, client_port
from tests.support.server_stub.inprocess.handshakes import client_context, shake_hands


class Fixtures:
    """The certificate in a new data directory."""

    def __init__(self, directory: Path) -> None:
        self.data_dir = directory / "data"
        self.certificate = self.data_dir / "fixtures" / "client" / "cert.pem"
        self.key = self.certificate.with_name("key.pem")

    def made(self, *hosts: str, years: int = 1) -> bytes:
        ensure_certificate(self.certificate, self.key, hosts, years)
        return self.certificate.read_bytes() + self.key.read_bytes()


@pytest.fixture
def fixtures(tmp_path: Path) -> Fixtures:
    return Fixtures(tmp_path)


def test_the_certificate_is_generated_once(fixtures: Fixtures) -> None:
    assert fixtures.made("10.0.0.1") == fixtures.made("10.0.0.2")


@pytest.mark.parametrize("content", [b"", b"-----BEGIN CERTIFICATE-----\nMIIB", None])
def test_a_damaged_or_missing_certificate_is_replaced(
    fixtures: Fixtures, content: bytes | None
) -> None:
    first = fixtures.made()
    if content is None:
        fixtures.key.unlink()
    else:
        fixtures.certificate.write_bytes(content)
    second = fixtures.made()
    assert second != first
    assert fixtures.made() == second


def test_a_certificate_for_another_key_is_replaced(fixtures: Fixtures) -> None:
    """As after a power cut between writing the two files."""
    fixtures.made()
    certificate = fixtures.certificate.read_bytes()
    fixtures.key.unlink()
    fixtures.made()
    fixtures.certificate.write_bytes(certificate)
    assert certificate not in fixtures.made()


def test_an_expired_certificate_is_replaced(fixtures: Fixtures) -> None:
    assert fixtures.made(years=0) != fixtures.made()


def test_only_the_owner_may_enter_the_data_directory(fixtures: Fixtures) -> None:
    """It is made here when a new member makes its certificate first."""
    fixtures.made()
    for directory in (fixtures.data_dir, fixtures.certificate.parent):
        assert directory.stat().st_mode & 0o777 == 0o700
    assert fixtures.key.stat().st_mode & 0o777 == 0o600


def test_a_client_can_trust_it_as_its_own_authority(fixtures: Fixtures) -> None:
    tls = TlsSettings(cert_file=fixtures.certificate, key_file=fixtures.key, self_signed_years=1)
    loaded, _ = client_port(tls, ["10.0.0.1", "fe80::1%eth0", "/run/etcd.sock", "/run/é"])
    _, client = shake_hands(loaded.context, client_context(fixtures.certificate))
    shown = client.getpeercert()
    assert shown is not None
    names = {str(name) for _, name in shown["subjectAltName"]}
    assert {"localhost", "127.0.0.1", "10.0.0.1", "etcd.sock", os.uname().nodename} <= names
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands(loaded.context, ssl.create_default_context())


def test_a_directory_that_cannot_be_made(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    certificate = tmp_path / "file" / "fixtures" / "client" / "cert.pem"
    tls = TlsSettings(
        cert_file=certificate, key_file=certificate.with_name("key.pem"), self_signed_years=1
    )
    with pytest.raises(TlsError, match=r"cannot generate a certificate for --auto-tls: .*file"):
        client_port(tls)
