"""Loading and validation of the client's PEM files.

Validating before the first connection lets the error name the file. Otherwise every handshake would
fail with a message that does not.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from ...base.text.pem_files import Pem, PemError, check_key_pair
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
    try:
        ca, cert, key = _read("ca", tls.ca), _read("cert", tls.cert), _read("key", tls.key)
        if ca is not None:
            ca.check_certificates()
        if cert is not None and key is not None:
            check_key_pair(cert, key)
    except PemError as error:
        raise ConfigError(error.setting, error.problem) from error.__cause__
    return Certificates(
        ca=None if ca is None else b"".join(ca.certificates),
        cert=None if cert is None else b"".join(cert.certificates),
        key=None if key is None else key.keys[0],
    )


def _read(setting: str, source: PathLike | bytes | None) -> Pem | None:
    if source is None:
        return None
    if isinstance(source, bytes):
        return Pem.parse(setting, "the bytes value", source)
    if isinstance(source, str) and "-----BEGIN " in source:  # a key must not appear in an error
        raise ConfigError(setting, "PEM data must be passed as bytes; a str is treated as a path")
    try:
        return Pem.read(setting, source)
    except PemError:
        raise
    except (TypeError, ValueError) as error:
        raise ConfigError(setting, f"must be a path or bytes: {error}") from error
