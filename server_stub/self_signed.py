"""Self-signed certificates for ``--auto-tls``, ``--peer-auto-tls`` and local clusters."""

import ipaddress
import logging
import socket
import ssl
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

lazy from cryptography import x509
lazy from cryptography.hazmat.primitives import hashes, serialization
lazy from cryptography.hazmat.primitives.asymmetric import ec
lazy from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
lazy from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from ..base.files import write_atomically

type _Identity = tuple[x509.Certificate, EllipticCurvePrivateKey]

log = logging.getLogger(__name__)

_LOCAL_HOSTS: Final = ("localhost", "127.0.0.1", "::1")
_DIRECTORY_MODE: Final = 0o700


def ensure_certificate(
    certificate_file: Path, key_file: Path, hosts: Iterable[str], years: int
) -> None:
    """Generate a certificate for ``hosts`` and the local host, unless a valid one exists.

    Raises:
        OSError: The files cannot be written.
    """
    if _is_valid(certificate_file, key_file):
        return
    named = (host.rpartition("/")[2] for host in hosts)  # etcdctl verifies a socket's base name
    own = filter(str.isascii, [socket.gethostname()])  # Windows allows names that X.509 does not
    certificate, key = _generate((*_LOCAL_HOSTS, *own, *named), years)
    # Create each level of <data-dir>/fixtures/client separately, so that all get the mode.
    directory = certificate_file.parent
    for each in (directory.parent.parent, directory.parent, directory):
        each.mkdir(_DIRECTORY_MODE, parents=True, exist_ok=True)
    write_atomically(key_file, key)
    write_atomically(certificate_file, certificate)
    log.info(
        "generated a self-signed certificate", extra={"path": certificate_file, "years": years}
    )


def generate_chain() -> tuple[bytes, bytes, bytes]:
    """Generate a CA certificate, and a certificate and key for the local host, in PEM format."""
    authority = _issue(_LOCAL_HOSTS, 1)
    return _to_pem(authority)[0], *_to_pem(_issue(_LOCAL_HOSTS, 1, authority))


def _is_valid(certificate_file: Path, key_file: Path) -> bool:
    """Return whether the files hold an unexpired certificate and its key."""
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate_file, key_file)
        certificate = x509.load_pem_x509_certificate(certificate_file.read_bytes())
    except OSError, ValueError:  # includes ssl.SSLError
        return False
    return datetime.now(UTC) < certificate.not_valid_after_utc


def _generate(hosts: Iterable[str], years: int) -> tuple[bytes, bytes]:
    """Generate a certificate and its private key in PEM format."""
    return _to_pem(_issue(hosts, years))


def _issue(hosts: Iterable[str], years: int, issuer: _Identity | None = None) -> _Identity:
    """Create a key and its certificate. Without an issuer, the certificate is its own CA."""
    key = ec.generate_private_key(ec.SECP256R1())
    is_ca = issuer is None
    # There is no common name, because etcd would take it for the name of a user.
    organization = "etcd" if is_ca else "etcd member"
    name = x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, organization)])
    issuer_name, issuer_key = (name, key) if issuer is None else (issuer[0].subject, issuer[1])
    issuer_id = x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key())
    now = datetime.now(UTC)
    usages = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(issuer_name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(minutes=5))  # allow for clock skew
        .not_valid_after(now + timedelta(days=365 * years))
        .add_extension(x509.BasicConstraints(ca=is_ca, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        .add_extension(_key_usage(is_ca), critical=True)
        .add_extension(issuer_id, critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(
            x509.SubjectAlternativeName(
                [_general_name(host) for host in dict.fromkeys(hosts) if host.isascii()]
            ),
            critical=False,
        )
        .sign(issuer_key, hashes.SHA256())
    )
    return certificate, key


def _to_pem(identity: _Identity) -> tuple[bytes, bytes]:
    certificate, key = identity
    return certificate.public_bytes(serialization.Encoding.PEM), key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )


def _key_usage(is_ca: bool) -> x509.KeyUsage:
    """Build the key usage. Clients trust a CA only if it includes certificate signing."""
    return x509.KeyUsage(
        digital_signature=True,
        key_cert_sign=is_ca,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        crl_sign=False,
        encipher_only=False,
        decipher_only=False,
    )


def _general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)
