"""Certificates for tests, signed by a temporary CA."""

import datetime
import ipaddress
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import NameOID

PrivateKey = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey


@dataclass(frozen=True)
class Signed:
    """A certificate and its key, as objects and as files."""

    certificate: x509.Certificate
    key: PrivateKey
    certificate_file: Path
    key_file: Path

    @property
    def pems(self) -> tuple[bytes, bytes]:
        return self.key_file.read_bytes(), self.certificate_file.read_bytes()


def sign(
    directory: Path,
    name: str,
    by: Signed | None = None,
    address: str = "127.0.0.1",
    dns: str | None = None,
    key: PrivateKey | None = None,
    age_days: int = 0,
) -> Signed:
    """Create a certificate for an IP address or DNS name, or a CA if ``by`` is None.

    It has the extensions that RFC 5280 requires, because ``ssl`` enforces them.
    """
    goes_by: x509.GeneralName = x509.IPAddress(ipaddress.ip_address(address))
    if dns is not None:
        goes_by = x509.DNSName(dns)
    key = key or ec.generate_private_key(ec.SECP256R1())
    signing_key = by.key if by else key
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    now = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=age_days)
    certificate = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(by.certificate.subject if by else subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(days=1))
        .not_valid_after(now + datetime.timedelta(days=1))
        .add_extension(x509.BasicConstraints(ca=by is None, path_length=None), critical=True)
        .add_extension(x509.SubjectAlternativeName([goes_by]), critical=False)
        .add_extension(key_usage(signs_others=by is None), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(signing_key.public_key()),
            critical=False,
        )
        .sign(signing_key, hashes.SHA256())
    )
    certificate_file, key_file = directory / f"{name}.pem", directory / f"{name}.key"
    certificate_file.write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    key_file.write_bytes(
        key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.NoEncryption(),
        )
    )
    return Signed(certificate, key, certificate_file, key_file)


def key_usage(*, signs_others: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=True,
        key_cert_sign=signs_others,
        crl_sign=signs_others,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


PEM_FORMS = {
    "CRLF": lambda pem: pem.replace(b"\n", b"\r\n"),
    "CR": lambda pem: pem.replace(b"\n", b"\r"),
    "BOM": lambda pem: b"\xef\xbb\xbf" + pem,
    "UTF-16": lambda pem: pem.decode().encode("utf-16"),
    "UTF-16 without a BOM": lambda pem: pem.decode().encode("utf-16-le"),
    "comment in Latin-1": lambda pem: "# Zürich\n".encode("latin-1") + pem,
    "indented": lambda pem: b"".join(b"    " + line for line in pem.splitlines(keepends=True)),
    "no-break spaces": lambda pem: pem.replace(b"\n", "\n\N{NO-BREAK SPACE}".encode()),
    "one line": lambda pem: pem.replace(b"\n", b" "),
}
"""Functions that rewrite a PEM file as editors, shells and copy and paste do."""
