"""Reads and checks PEM files, so that a wrong one is reported before a connection is tried.

Otherwise every handshake would fail, with a text that names no file.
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
    """What a handshake needs, as PEM."""

    ca: bytes | None
    cert: bytes | None
    key: bytes | None = field(repr=False)


def read_certificates(tls: Tls) -> Certificates:
    """Read the files as they are now.

    Raises ConfigError, which names the setting and the file, when a file cannot be read, is not PEM
    or holds something else, and when a key is encrypted or belongs to another certificate.
    """
    ca, cert, key = _read("ca", tls.ca), _read("cert", tls.cert), _read("key", tls.key)
    if ca is not None:
        _check_certificates(ca)
    if cert is not None and key is not None:
        if not cert.certificates and cert.keys and key.certificates and not key.keys:
            raise cert.error(f"holds the key, and {key.source} the certificate: swap the two")
        _check_certificates(cert)
        _check_key(key, cert)
    return Certificates(
        ca=None if ca is None else b"".join(ca.certificates),
        cert=None if cert is None else b"".join(cert.certificates),
        key=None if key is None else key.keys[0],
    )


@dataclass(frozen=True, slots=True)
class _Pem:
    """What one setting holds, block by block."""

    setting: str
    source: str
    """The file's name, for errors."""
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
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):  # as PowerShell writes text
        data = data.decode("utf-16", "replace").encode()
    certificates: list[bytes] = []
    keys: list[bytes] = []
    for label, body in _BLOCK.findall(data):
        # Line by line, for OpenSSL finds no block behind a byte-order mark or in indented text
        lines = [b"-----BEGIN %b-----" % label, *body.split(), b"-----END %b-----" % label, b""]
        if label in _CERTIFICATES:
            certificates.append(b"\n".join(lines))
        elif label.endswith(b"PRIVATE KEY"):
            keys.append(b"\n".join(lines))
    name = "what is given" if isinstance(source, bytes) else os.fspath(source)
    return _Pem(setting, name, data, tuple(certificates), tuple(keys))


def _read_file(setting: str, path: PathLike) -> bytes:
    if isinstance(path, str) and "-----BEGIN " in path:  # a key must not appear in an error
        raise ConfigError(setting, "PEM is to be given as bytes; a str is a path")
    try:
        return Path(path).read_bytes()
    except OSError as error:
        raise ConfigError(setting, f"cannot read {os.fspath(path)}: {error.strerror}") from error
    except (TypeError, ValueError) as error:
        raise ConfigError(setting, f"a path or bytes is needed: {error}") from error


def _check_certificates(pem: _Pem) -> None:
    if not pem.certificates:
        raise pem.error(_what_it_is(pem, "certificate"))
    if damaged := _first_damaged(pem.certificates):
        raise pem.error(f"is damaged: certificate {damaged} in it cannot be decoded")


def _what_it_is(pem: _Pem, wanted: str) -> str:
    """Describe what there is instead of a certificate or a key."""
    if not pem.data.strip():
        return "is empty"
    if pem.keys or pem.certificates:
        return f"holds a {'key' if pem.keys else 'certificate'}, and a {wanted} is needed"
    if pem.data.startswith(b"\x30"):  # an ASN.1 sequence
        return "is binary (DER or PKCS #12), and PEM is needed: convert it with openssl"
    return f"holds no {wanted} in PEM, from -----BEGIN to -----END"


@lru_cache(maxsize=32)  # a system's list has 150, which takes a while
def _first_damaged(certificates: tuple[bytes, ...]) -> int:
    """Return the number of the first certificate that cannot be decoded; 0: there is none."""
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
        raise key.error(_what_it_is(key, "private key"))
    if b"ENCRYPTED" in key.keys[0]:
        raise key.error("is encrypted, and no password can be given: decrypt it with openssl")
    try:
        if _belongs(key.keys[0], cert.certificates[0]):
            return
        others = any(_belongs(key.keys[0], each) for each in cert.certificates[1:])
    except ssl.SSLError as error:
        raise key.error(f"is damaged: the key in it cannot be decoded ({error})") from error
    except OSError:  # no place for a temporary file: then only the handshake can tell
        return
    if others:
        raise cert.error("begins with another certificate: that of the key comes first")
    raise key.error(f"holds the key of another certificate, not of {cert.source}")


_NOT_THE_SAME: Final = frozenset({"KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"})
"""OpenSSL's reasons for a key that does not match; the second, when its type differs, too."""


def _belongs(key: bytes, certificate: bytes) -> bool:
    """Whether a key is a certificate's. Raises SSLError when it cannot be decoded."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_ciphers("ALL:@SECLEVEL=0")  # the server decides how strong a key has to be
    with key_file(certificate + key) as path:
        try:
            context.load_cert_chain(path, password="")
        except ssl.SSLError as error:
            if error.reason in _NOT_THE_SAME:
                return False
            raise
    return True


@contextmanager
def key_file(secret: bytes) -> Iterator[str]:
    """Yield a path to read a key from: the ssl module takes them only from files.

    The file is in memory where the system supports that; else only this user can read it.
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
