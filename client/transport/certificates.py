"""Loading and validation of the client's certificates and keys.

Validating before the first connection lets the error name the file. Otherwise every handshake would
fail with a message that does not. An encrypted key is validated by its decryption, which is slow.
"""

import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

from ...base.extras import install
from ...base.text.pem_files import Pem, PemError, check_key_pair, is_encrypted, present
from ..endpoints import Tls
from ..errors import ConfigError
from ..paths import PathLike, is_pem_text, usable_path

_WEAK: Final = ("KEY_TOO_SMALL", "MD_TOO_WEAK")
"""The ends of OpenSSL's reasons for a certificate below its security level."""


@dataclass(frozen=True, slots=True)
class Certificates:
    """The PEM data for a TLS handshake."""

    ca: bytes | None
    cert: bytes | None
    key: bytes | None = field(repr=False)
    key_password: str = field(default="", repr=False)
    """Empty unless the key is encrypted."""
    sources: tuple[Pem, Pem] | None = field(default=None, repr=False, compare=False)
    """The files of ``cert`` and ``key``."""

    def load_key_pair(self, context: ssl.SSLContext) -> None:
        """Make a context present the client certificate, if there is one. Raises ConfigError."""
        if self.sources is None:
            return
        try:
            present(context, *self.sources, self.key_password)
        except (OSError, ValueError) as error:
            self._check_pair()
            reason = getattr(error, "reason", None) or ""
            if not reason.endswith(_WEAK):
                raise ConfigError("cert", f"cannot be loaded with its key: {error}") from error
            fix = "issue one with an EC key or an RSA key of 2048 bits, signed with SHA-256"
            raise ConfigError("cert", f"is too weak for OpenSSL ({reason}); {fix}") from error

    def decrypted_key(self) -> bytes | None:
        """Return the key for grpcio, which takes no password. Raises ConfigError."""
        if self.cert is None or self.key is None or not self.key_password:
            return self.key
        try:
            from cryptography import x509
            from cryptography.exceptions import UnsupportedAlgorithm
            from cryptography.hazmat.primitives import serialization
        except ImportError as error:
            problem = f"requires cryptography with the grpcio transport: {install('keys')}"
            raise ConfigError("key_password", problem) from error
        try:
            # Validating a 4096-bit RSA key takes about 0.3 s, and this key is the application's own
            key = serialization.load_pem_private_key(
                self.key, self.key_password.encode(), unsafe_skip_rsa_key_validation=True
            )
        except (ValueError, UnsupportedAlgorithm) as error:
            self._check_pair()
            raise ConfigError("key", f"cannot be decrypted: {error}") from error
        try:
            matches = x509.load_pem_x509_certificate(self.cert).public_key() == key.public_key()
        except ValueError, UnsupportedAlgorithm:  # OpenSSL may know the certificate's format
            matches = False
        if not matches:
            self._check_pair()
        return key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.NoEncryption(),
        )

    def _check_pair(self) -> None:
        """Raise a ConfigError that names the file at fault, if the key does not fit."""
        assert self.sources is not None
        with _as_config_error():
            check_key_pair(*self.sources, self.key_password)


def read_certificates(tls: Tls) -> Certificates:
    """Read and validate the current contents of the certificate files.

    Raises:
        ConfigError: A file is unreadable, is not PEM or has the wrong contents, or an unencrypted
            key does not match. The error names the setting and the file.
    """
    password = ""
    with _as_config_error():
        ca, cert, key = _read("ca", tls.ca), _read("cert", tls.cert), _read("key", tls.key)
        if ca is not None:
            ca.check_certificates()
        if cert is not None and key is not None:
            if not (key.keys and is_encrypted(key.keys[0])):
                check_key_pair(cert, key)
            elif password := tls.key_password or "":
                cert.check_certificates()
            else:
                raise key.error("is encrypted; set key_password")
    return Certificates(
        ca=None if ca is None else b"".join(ca.certificates),
        cert=None if cert is None else b"".join(cert.certificates),
        key=None if key is None else key.keys[0],
        key_password=password,
        sources=None if cert is None or key is None else (cert, key),
    )


@contextmanager
def _as_config_error() -> Iterator[None]:
    try:
        yield
    except PemError as error:
        raise ConfigError(error.setting, error.problem) from error.__cause__


def _read(setting: str, source: PathLike | bytes | None) -> Pem | None:
    if source is None:
        return None
    if isinstance(source, bytes):
        return Pem.parse(setting, "the bytes value", source)
    if isinstance(source, str) and is_pem_text(source):
        # A one-line variable, as in Docker's --env-file, spells out its line breaks
        text = source.replace("\\r", "\r").replace("\\n", "\n")
        return Pem.parse(setting, "the text", text.encode(errors="replace"))
    try:
        return Pem.read(setting, usable_path(source))
    except PemError:
        raise
    except (TypeError, ValueError) as error:
        raise ConfigError(setting, f"must be a path, PEM text or bytes: {error}") from error
