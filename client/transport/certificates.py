"""Loading and validation of PEM files.

Validating before the first connection lets the error name the file. Otherwise every handshake would
fail with a message that does not.
"""

from __future__ import annotations

import codecs
import os
import re
import ssl
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import Final

from ..endpoints import PathLike, Tls
from ..errors import ConfigError


@dataclass(frozen=True, slots=True)
class Certificates:
    """The PEM data for a TLS handshake."""

    ca: bytes | None
    cert: bytes | None
    key: bytes | None = field(repr=False)


def read_certificates(tls: Tls) -> Certificates:
    """Read and validate the current contents of the certificate files.

    Raises:
        ConfigError: A file is unreadable, is not PEM or has the wrong contents, or the key is
            encrypted or does not match the certificate. The error names the setting and the file.
    """
    ca, cert, key = _read("ca", tls.ca), _read("cert", tls.cert), _read("key", tls.key)
    if ca is not None:
        _check_certificates(ca)
    if cert is not None and key is not None:
        if not cert.certificates and cert.keys and key.certificates and not key.keys:
            raise cert.error(f"contains the key and {key.source} the certificate; swap the two")
        _check_certificates(cert)
        _check_key(key, cert)
    return Certificates(
        ca=None if ca is None else b"".join(ca.certificates),
        cert=None if cert is None else b"".join(cert.certificates),
        key=None if key is None else key.keys[0],
    )


@dataclass(frozen=True, slots=True)
class _Pem:
    """The PEM blocks of one setting."""

    setting: str
    source: str
    """The file name to show in errors."""
    data: bytes = field(repr=False)
    certificates: tuple[bytes, ...]
    keys: tuple[bytes, ...] = field(repr=False)

    def error(self, problem: str) -> ConfigError:
        return ConfigError(self.setting, f"{self.source} {problem}")


_BLOCK: Final = re.compile(rb"-----BEGIN ([A-Z0-9 ]+)-----(.+?)-----END \1-----", re.DOTALL)
_CERTIFICATES: Final = frozenset({b"CERTIFICATE", b"X509 CERTIFICATE", b"TRUSTED CERTIFICATE"})


def _read(setting: str, source: PathLike | bytes | None) -> _Pem | None:
    if source is None:
        return None
    data = source if isinstance(source, bytes) else _read_file(setting, source)
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):  # written by PowerShell
        data = data.decode("utf-16", "replace").encode()
    certificates: list[bytes] = []
    keys: list[bytes] = []
    for label, body in _BLOCK.findall(data):
        # Rebuild the block: OpenSSL does not find one that is indented or follows a byte-order mark
        lines = [b"-----BEGIN %b-----" % label, *body.split(), b"-----END %b-----" % label, b""]
        if label in _CERTIFICATES:
            certificates.append(b"\n".join(lines))
        elif label.endswith(b"PRIVATE KEY"):
            keys.append(b"\n".join(lines))
    name = "the bytes value" if isinstance(source, bytes) else os.fspath(source)
    return _Pem(setting, name, data, tuple(certificates), tuple(keys))


def _read_file(setting: str, path: PathLike) -> bytes:
    if isinstance(path, str) and "-----BEGIN " in path:  # a key must not appear in an error
        raise ConfigError(setting, "PEM data must be passed as bytes; a str is treated as a path")
    try:
        return Path(path).read_bytes()
    except OSError as error:
        raise ConfigError(setting, f"cannot read {os.fspath(path)}: {error.strerror}") from error
    except (TypeError, ValueError) as error:
        raise ConfigError(setting, f"must be a path or bytes: {error}") from error


def _check_certificates(pem: _Pem) -> None:
    if not pem.certificates:
        raise pem.error(_describe_contents(pem, "certificate"))
    if position := _first_corrupt(pem.certificates):
        raise pem.error(f"is corrupt: certificate {position} cannot be decoded")


def _describe_contents(pem: _Pem, wanted: str) -> str:
    """Describe what a file contains instead of the expected certificate or key."""
    if not pem.data.strip():
        return "is empty"
    if pem.keys or pem.certificates:
        return f"must contain a {wanted}; got a {'key' if pem.keys else 'certificate'}"
    if pem.data.startswith(b"\x30"):  # an ASN.1 sequence
        return "is binary (DER or PKCS #12); convert it to PEM with openssl"
    return f"contains no PEM {wanted} (a block from -----BEGIN to -----END)"


@lru_cache(maxsize=32)  # a system CA bundle has about 150 certificates and is slow to check
def _first_corrupt(certificates: tuple[bytes, ...]) -> int:
    """Return the 1-based position of the first undecodable certificate, or 0 if there is none."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    for number, certificate in enumerate(certificates, 1):
        text = certificate.decode().replace("TRUSTED ", "")  # the ssl module skips those
        try:
            context.load_verify_locations(cadata=text)
        except ssl.SSLError:
            return number
    return 0


def _check_key(key: _Pem, cert: _Pem) -> None:
    if not key.keys:
        raise key.error(_describe_contents(key, "private key"))
    if b"ENCRYPTED" in key.keys[0]:
        raise key.error("is encrypted, which is not supported; decrypt it with openssl")
    try:
        if _key_matches(key.keys[0], cert.certificates[0]):
            return
        others = any(_key_matches(key.keys[0], each) for each in cert.certificates[1:])
    except ssl.SSLError as error:
        raise key.error(f"is corrupt: the key cannot be decoded ({error})") from error
    except OSError:  # no temporary file can be written, so leave the check to the handshake
        return
    if others:
        raise cert.error("must start with the certificate that matches the key; reorder the chain")
    raise key.error(f"does not match the certificate in {cert.source}")


_KEY_MISMATCH_REASONS: Final = frozenset({"KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"})
"""OpenSSL's reasons for a mismatched key. It gives the second when the key type differs too."""


def _key_matches(key: bytes, certificate: bytes) -> bool:
    """Return whether a key matches a certificate. Raises SSLError if it cannot be decoded."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_ciphers("ALL:@SECLEVEL=0")  # the server decides how strong a key has to be
    with key_file(certificate + key) as path:
        try:
            context.load_cert_chain(path, password="")
        except ssl.SSLError as error:
            if error.reason in _KEY_MISMATCH_REASONS:
                return False
            raise
    return True


@contextmanager
def key_file(secret: bytes) -> Iterator[str]:
    """Yield the path of a temporary file with a key, because ``ssl`` loads keys only from files.

    The file is in memory where the system supports that. Otherwise only this user can read it.
    """
    if hasattr(os, "memfd_create"):
        with open(os.memfd_create("key"), "wb", buffering=0) as file:
            file.write(secret)
            yield f"/proc/self/fd/{file.fileno()}"
    else:
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "key")
            path.write_bytes(secret)
            yield os.fspath(path)
