"""Loading and validation of PEM files, shared by the client, the server and the console.

OpenSSL does not find a block that is indented, follows a byte-order mark or is in UTF-16, and its
errors do not name the file. This module rebuilds each block and validates it first.

The ``ssl`` module loads a key only from a path. A key file is never copied to the disk for that,
and key text only where the system has neither memory files nor pipes.
"""

import errno
import os
import re
import ssl
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from functools import lru_cache
from pathlib import Path
from typing import Final, Self
lazy import tempfile

from .memory_files import memory_file, pipe_file
from .text_files import decode_text, read_limited
lazy from ..files import write_private

_BLOCK: Final = re.compile(rb"-----BEGIN ([A-Z0-9 ]+)-----(.+?)-----END \1-----", re.DOTALL)
_END: Final = re.compile(rb"-----END [^-]+-----")
_CERTIFICATES: Final = frozenset({b"CERTIFICATE", b"X509 CERTIFICATE", b"TRUSTED CERTIFICATE"})
_ENCRYPTION_HEADERS: Final = re.compile(rb" *Proc-Type: *4,ENCRYPTED +DEK-Info: *(\S+)")
"""The start of a key that is encrypted in OpenSSL's traditional format (RFC 1421)."""
_PLAIN_KEY: Final = re.compile(
    rb"(?m)(?:^|\A\xef\xbb\xbf)-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----[ \r]*\n"
    rb"(?:[\w+/=][ -~]*\r?\n|\r?\n)+-----END "
)
"""A key block that OpenSSL can read as it is written."""
_LINE_LENGTH: Final = 64
_MAX_FILE_BYTES: Final = 16_000_000
"""Far more than a system's CA bundle."""
_KEY_MISMATCH_REASONS: Final = frozenset({"KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"})
"""OpenSSL's reasons for a mismatched key. It gives the second when the key type differs too."""


class PemError(ValueError):
    """An unusable PEM file. ``problem`` names the file, and never quotes its contents."""

    def __init__(self, setting: str, problem: str) -> None:
        super().__init__(f"{setting}: {problem}")
        self.setting = setting
        self.problem = problem


@dataclass(frozen=True, slots=True)
class Pem:
    """The contents of a PEM file, with each block in the form that OpenSSL writes."""

    setting: str
    """The setting or flag that names the file."""
    source: str
    """The file name to show in errors."""
    data: bytes = field(repr=False)
    blocks: tuple[tuple[bytes, bytes], ...] = field(repr=False)
    """The label and the text of each block."""
    is_truncated: bool
    """Whether a block has no end, as in a file that is still being written."""
    path: str | None = None
    """The file, if it can be read again. None for text, and for the output of a command."""

    @classmethod
    def read(cls, setting: str, path: str | os.PathLike[str]) -> Self:
        """Read a file. Raises ``PemError`` if it is unreadable."""
        try:
            pem = cls.parse(setting, os.fspath(path), read_limited(path, _MAX_FILE_BYTES))
        except OSError as error:
            raise PemError(setting, f"cannot read {os.fspath(path)}: {error.strerror}") from error
        return replace(pem, path=pem.source) if os.path.isfile(path) else pem

    @classmethod
    def parse(cls, setting: str, source: str, data: bytes) -> Self:
        """Find the blocks in the data. Other text and lines that start with ``#`` are ignored."""
        lines = decode_text(data, errors="replace").splitlines()
        text = " ".join(
            word for line in lines if not line.lstrip().startswith("#") for word in line.split()
        ).encode()
        blocks = tuple((label, _rebuild(label, body)) for label, body in _BLOCK.findall(text))
        is_truncated = text.count(b"-----BEGIN ") > len(_END.findall(text))
        return cls(setting, source, data, blocks, is_truncated)

    @property
    def certificates(self) -> tuple[bytes, ...]:
        """The certificate blocks."""
        return tuple(block for label, block in self.blocks if label in _CERTIFICATES)

    @property
    def keys(self) -> tuple[bytes, ...]:
        """The private key blocks."""
        return self.labeled(b"PRIVATE KEY")

    def labeled(self, suffix: bytes) -> tuple[bytes, ...]:
        """Return the blocks whose label ends with ``suffix``."""
        return tuple(block for label, block in self.blocks if label.endswith(suffix))

    def error(self, problem: str) -> PemError:
        """Return an error that starts with the file name."""
        return PemError(self.setting, f"{self.source} {problem}")

    def missing(self, wanted: str) -> PemError:
        """Return an error that describes what the file contains instead of ``wanted``."""
        if not self.data.strip():
            return self.error("is empty")
        if self.keys or self.certificates:
            found = "key" if self.keys else "certificate"
            return self.error(f"must contain a {wanted}; got a {found}")
        if self.data.startswith(b"\x30"):  # an ASN.1 sequence
            return self.error("is binary (DER or PKCS #12); convert it to PEM with openssl")
        if self.data.lstrip().startswith(b"LS0tLS1C"):  # as a Kubernetes secret stores it
            return self.error("is PEM in base64; decode it first")
        return self.error(f"contains no PEM {wanted} (a block from -----BEGIN to -----END)")

    def check_complete(self) -> None:
        """Raise ``PemError`` if a block has no end."""
        if self.is_truncated:
            raise self.error("is truncated: a -----BEGIN line has no matching -----END line")

    def check_certificates(self) -> None:
        """Raise ``PemError`` unless there are certificates and all of them can be decoded."""
        if not self.certificates:
            raise self.missing("certificate")
        if position := _first_corrupt(self.certificates):
            raise self.error(f"is corrupt: certificate {position} cannot be decoded")

    def private_key(self, *, may_be_encrypted: bool = False) -> bytes:
        """Return the first private key. Raises ``PemError`` if it is missing or unusable."""
        if not self.keys:
            raise self.missing("private key")
        if is_encrypted(self.keys[0]) and not may_be_encrypted:
            raise self.error("is encrypted, which is not supported; decrypt it with openssl")
        return self.keys[0]


def is_encrypted(key: bytes) -> bool:
    """Return whether a key block needs a password, in either of OpenSSL's formats."""
    return key.startswith(b"-----BEGIN ENCRYPTED ") or b"\nProc-Type: " in key


def check_key_pair(cert: Pem, key: Pem, password: str = "") -> None:
    """Raise ``PemError`` unless the key matches the first certificate of a valid chain."""
    if not cert.certificates and cert.keys and key.certificates and not key.keys:
        raise cert.error(f"contains the key and {key.source} the certificate; swap the two")
    cert.check_certificates()
    key.private_key(may_be_encrypted=bool(password))
    first, *others = cert.certificates
    try:
        if matches := _key_matches(key, first, password):
            return
        is_misordered = any(_key_matches(key, each, password) for each in others)
    except (ssl.SSLError, ValueError) as error:  # ValueError: the password is too long
        if password:
            raise key.error("cannot be decrypted; check key_password") from error
        raise key.error(f"is corrupt: the key cannot be decoded ({error})") from error
    except OSError:  # OpenSSL cannot get at the key, so leave the check to the handshake
        return
    if is_misordered:
        raise cert.error("must start with the certificate that matches the key; reorder the chain")
    problem = f"does not match the certificate in {cert.source}"
    if matches is False:
        raise key.error(problem)
    if password:
        raise key.error(f"{problem}, or cannot be decrypted; check key_password")
    raise key.error(f"{problem}, or the key cannot be decoded")


def load_key_pair(context: ssl.SSLContext, cert: Pem, key: Pem) -> None:
    """Validate a server's certificate and key files, and load them. Raises ``PemError``."""
    cert.check_complete()
    check_key_pair(cert, key)
    try:
        present(context, cert, key)
    except OSError as error:  # such as a key that is too weak for the context
        raise cert.error(f"cannot be loaded with the key in {key.source}: {error}") from error


def present(context: ssl.SSLContext, cert: Pem, key: Pem, password: str = "") -> None:
    """Make a context present a certificate chain. Raises OSError, or ValueError for a password."""
    chain = b"".join(cert.certificates)
    with _certificate_file(chain, cert.path) as cert_path, _key_file(key) as key_path:
        context.load_cert_chain(cert_path, key_path, password)


def load_authorities(context: ssl.SSLContext, ca: Pem) -> None:
    """Validate a server's CA file, and trust its certificates. Raises ``PemError``."""
    ca.check_complete()
    ca.check_certificates()
    try:
        trust(context, b"".join(ca.certificates))
    except OSError as error:
        raise ca.error(f"cannot be loaded: {error}") from error


def trust(context: ssl.SSLContext, certificates: bytes) -> None:
    """Trust validated certificate blocks."""
    if b"TRUSTED " in certificates:  # the ssl module loads this kind of block only from a file
        with _certificate_file(certificates) as path:
            context.load_verify_locations(path)
    else:
        context.load_verify_locations(cadata=certificates.decode("ascii"))


@contextmanager
def _key_file(key: Pem) -> Iterator[str]:
    """Yield a path from which OpenSSL can read the first key once. Raises OSError."""
    block = key.keys[0]
    with ExitStack() as stack:
        if path := stack.enter_context(memory_file(block)):
            yield path
        elif key.path and _PLAIN_KEY.search(key.data):  # a pipe would hide the reason of an error
            yield key.path
        elif path := stack.enter_context(pipe_file(block)):
            yield path
        elif key.path:
            raise OSError(
                f"OpenSSL cannot read {key.source}; save it as ASCII, without indentation"
            )
        else:
            yield stack.enter_context(_temporary_file(block))


@contextmanager
def _certificate_file(blocks: bytes, original: str | None = None) -> Iterator[str]:
    """Yield a path from which OpenSSL can read certificates once. Raises OSError."""
    with ExitStack() as stack:
        path = stack.enter_context(memory_file(blocks)) or stack.enter_context(pipe_file(blocks))
        try:
            path = path or stack.enter_context(_temporary_file(blocks))
        except OSError:  # no directory is writable
            if original is None:
                raise
            path = original
        yield path


@contextmanager
def _temporary_file(data: bytes) -> Iterator[str]:
    """Yield the path of a file that only this user can read."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "pem")
        write_private(path, data)
        yield os.fspath(path)


def _rebuild(label: bytes, body: bytes) -> bytes:
    lines: list[bytes] = []
    if headers := _ENCRYPTION_HEADERS.match(body):
        lines = [b"Proc-Type: 4,ENCRYPTED", b"DEK-Info: " + headers[1], b""]
        body = body[headers.end() :]
    encoded = body.replace(b" ", b"")
    lines += [encoded[at : at + _LINE_LENGTH] for at in range(0, len(encoded), _LINE_LENGTH)]
    return b"\n".join([b"-----BEGIN %b-----" % label, *lines, b"-----END %b-----" % label, b""])


@lru_cache(maxsize=32)  # a system CA bundle has about 150 certificates and is slow to check
def _first_corrupt(certificates: tuple[bytes, ...]) -> int:
    """Return the 1-based position of the first undecodable certificate, or 0 if there is none."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    for number, certificate in enumerate(certificates, 1):
        try:
            text = certificate.decode("ascii").replace("TRUSTED ", "")  # the ssl module skips those
            context.load_verify_locations(cadata=text)
        except ssl.SSLError, UnicodeDecodeError:
            return number
    return 0


def _key_matches(key: Pem, certificate: bytes, password: str) -> bool | None:
    """Return whether a key matches a certificate. Raises SSLError if it cannot be decoded.

    None means either failure. For a key from a pipe, the ``ssl`` module reports only a failed seek.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_ciphers("ALL:@SECLEVEL=0")  # the server decides how strong a key has to be
    with _certificate_file(certificate) as cert_path, _key_file(key) as key_path:
        try:
            context.load_cert_chain(cert_path, key_path, password)
        except ssl.SSLError as error:
            if error.reason in _KEY_MISMATCH_REASONS:
                return False
            raise
        except OSError as error:
            if error.errno == errno.ESPIPE:
                return None
            raise
    return True
