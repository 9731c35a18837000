"""JSON Web Tokens. Any member with the key can verify them, so they survive a restart."""

import logging
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

lazy import jwt
lazy from cryptography.hazmat.primitives import serialization
lazy from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
lazy from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
lazy from cryptography.x509 import load_pem_x509_certificate

from ...base import environment
from ...base.text.pem_files import Pem, PemError
from ..config import JwtSettings
from .user import User

log = logging.getLogger(__name__)

_HMAC: Final = "HS"
"""The prefix of the methods that sign and verify with one shared secret."""

_SURROGATE: Final = re.compile("[\ud800-\udfff]")
"""etcd's JSON parser replaces these characters, so a JWT always names a user in UTF-8."""
_CURVE_BITS: Final = {"ES256": 256, "ES384": 384, "ES512": 521}


class TokenKeyError(Exception):
    """An unusable JWT key. The message names the option and the file."""


class SignedTokens:
    """A JWT signer and verifier. A token grants key access until the auth revision changes."""

    def __init__(
        self, settings: JwtSettings, clock: Callable[[], float] = environment.wall_time
    ) -> None:
        """Load the keys. ``clock`` returns Unix time. Raises ``TokenKeyError``."""
        self._method = settings.sign_method
        self._ttl_seconds = settings.ttl_seconds
        self._clock = clock
        signing, verifying = _load_keys(settings)
        self._signing: Any = None if signing is None else bind_key(signing, self._method)
        self._verifying = bind_key(verifying, self._method)

    def __repr__(self) -> str:
        return f"<tokens signed with {self._method}>"

    @property
    def can_sign(self) -> bool:
        """Whether this member can issue tokens. It cannot if it has only the public key."""
        return self._signing is not None

    def sign(self, user: User) -> str:
        """Return a token for a user."""
        claims = {
            "username": user.name,
            "revision": user.revision,
            "exp": int(self._clock() + self._ttl_seconds),
        }
        return jwt.encode(claims, self._signing, self._method)

    def user_of(self, token: str) -> User | None:
        """Return a token's user, or None if the token is invalid or expired."""
        try:
            claims = jwt.decode(
                token, self._verifying, [self._method], options={"verify_exp": False}
            )
        except jwt.InvalidTokenError as error:
            log.debug("rejected a token", extra={"reason": str(error)})
            return None
        name, revision = claims.get("username"), claims.get("revision")
        if not isinstance(name, str) or not isinstance(revision, int | float):
            return None
        expires = claims.get("exp")
        if isinstance(expires, int | float) and expires <= self._clock():
            return None
        return User(_SURROGATE.sub("\ufffd", name), int(revision))


def bind_key(key: Any, method: str) -> Any:
    """Return a key that is bound to its signing method, as PyJWT expects."""
    # Like etcd, accept any bytes as a secret, even if they look like a PEM file
    load = jwt.Key.from_secret if method.startswith(_HMAC) else jwt.Key.load
    return load(key, method)


def _load_keys(settings: JwtSettings) -> tuple[Any, Any]:
    """Return the signing key, or None if there is only a public key, and the verifying key.

    Raises ``TokenKeyError``.
    """
    private = _read("priv-key", settings.private_key_file)
    public = _read("pub-key", settings.public_key_file)
    if settings.sign_method.startswith(_HMAC):
        if not private:
            raise TokenKeyError(
                f"--auth-token: {settings.sign_method} requires a shared secret in priv-key"
            )
        return private, private
    if private is None and public is None:
        raise TokenKeyError(f"--auth-token: {settings.sign_method} requires priv-key or pub-key")
    signing = None if private is None else _parse_key(settings, "priv-key", private)
    verifying = None if public is None else _parse_key(settings, "pub-key", public)
    if signing is None:
        return None, verifying
    if verifying is not None and _der_bytes(signing.public_key()) != _der_bytes(verifying):
        raise TokenKeyError(
            f"--auth-token: pub-key {settings.public_key_file} does not match priv-key"
            f" {settings.private_key_file}"
        )
    return signing, signing.public_key()


def _read(option: str, path: Path | None) -> bytes | None:
    if path is None:
        return None
    try:
        return path.read_bytes()
    except OSError as error:
        raise TokenKeyError(
            f"--auth-token: cannot read {option} {path}: {error.strerror}"
        ) from None


def _parse_key(settings: JwtSettings, option: str, data: bytes) -> Any:
    """Parse a key and check that it suits the method. A public key may be in a certificate."""
    is_private = option == "priv-key"
    path = settings.private_key_file if is_private else settings.public_key_file
    pem = Pem.parse(option, str(path), data)
    try:
        if is_private:
            key: Any = serialization.load_pem_private_key(pem.private_key(), None)
        elif pem.certificates:
            key = load_pem_x509_certificate(pem.certificates[0]).public_key()
        elif public_keys := pem.labeled(b"PUBLIC KEY"):
            key = serialization.load_pem_public_key(public_keys[0])
        else:
            raise pem.missing("public key or certificate")
    except PemError as error:
        raise TokenKeyError(f"--auth-token: cannot use {error}") from None
    except (ValueError, TypeError) as error:
        raise TokenKeyError(f"--auth-token: cannot use {option} {path}: {error}") from None
    kinds = {
        "RS": (rsa.RSAPrivateKey, rsa.RSAPublicKey),
        "PS": (rsa.RSAPrivateKey, rsa.RSAPublicKey),
        "ES": (ec.EllipticCurvePrivateKey, ec.EllipticCurvePublicKey),
        "Ed": (ed25519.Ed25519PrivateKey, ed25519.Ed25519PublicKey),
    }
    is_suitable = isinstance(key, kinds[settings.sign_method[:2]])
    if is_suitable and settings.sign_method in _CURVE_BITS:
        is_suitable = key.curve.key_size == _CURVE_BITS[settings.sign_method]
    if not is_suitable:
        raise TokenKeyError(
            f"--auth-token: {option} {path} is not a key for sign-method {settings.sign_method}"
        )
    return key


def _der_bytes(public_key: Any) -> bytes:
    encoded: bytes = public_key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return encoded
