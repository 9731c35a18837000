"""JSON web tokens: every method, and keys as people give them."""

import re
from collections.abc import Callable
from pathlib import Path
from time import time
from typing import Any

import jwt
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from etcd_pinwheel.server_stub.auth.jwt_tokens import SignedTokens, TokenKeyError, bind_key
from etcd_pinwheel.server_stub.auth.user import User
from etcd_pinwheel.server_stub.config.settings import JwtSettings
from tests.support.certificates import sign

ALICE = User("alice", 7)
CURVES = {"256": ec.SECP256R1, "384": ec.SECP384R1, "512": ec.SECP521R1}
RSA = rsa.generate_private_key(65537, 2048)


def made(
    method: str, private: Path | None, public: Path | None = None, now: Callable[[], float] = time
) -> SignedTokens:
    settings = JwtSettings(
        sign_method=method, private_key_file=private, public_key_file=public, ttl_seconds=60
    )
    return SignedTokens(settings, now)


def key_files(folder: Path, method: str) -> tuple[Path, Path]:
    """Write the two keys for a method; a secret is the same in both."""
    private, public = folder / f"{method}.key", folder / f"{method}.pub"
    if method.startswith("HS"):
        private.write_bytes(b"s" * 64)
        public.write_bytes(b"s" * 64)
        return private, public
    if method == "EdDSA":
        key = ed25519.Ed25519PrivateKey.generate()
    else:
        key = ec.generate_private_key(CURVES[method[2:]]()) if method[0] == "E" else RSA
    pem = serialization.Encoding.PEM
    private.write_bytes(
        key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    form = serialization.PublicFormat.SubjectPublicKeyInfo
    public.write_bytes(key.public_key().public_bytes(pem, form))
    return private, public


@pytest.mark.parametrize(
    "method", [*(f"{kind}{bits}" for kind in ("RS", "PS", "ES", "HS") for bits in CURVES), "EdDSA"]
)
def test_methods(tmp_path: Path, method: str) -> None:
    private, public = key_files(tmp_path, method)
    now = 1000.0
    tokens = made(method, private, public, lambda: now)
    token = tokens.sign(ALICE)
    assert tokens.user_of(token) == ALICE
    assert tokens.user_of(token[:-5] + "AAAAA") is None
    now = 1061.0
    assert tokens.user_of(token) is None


def test_a_member_with_the_public_key_only_checks_tokens(tmp_path: Path) -> None:
    private, public = key_files(tmp_path, "ES256")
    checking = made("ES256", None, public)
    assert not checking.can_sign
    assert checking.user_of(made("ES256", private).sign(ALICE)) == ALICE


@pytest.mark.parametrize("method", ["RS256", "PS512", "ES384"])
def test_a_certificate_has_a_public_key(tmp_path: Path, method: str) -> None:
    private, _ = key_files(tmp_path, method)
    key: Any = serialization.load_pem_private_key(private.read_bytes(), None)
    certificate = sign(tmp_path, "certificate", key=key).certificate_file
    token = made(method, private, certificate).sign(ALICE)
    assert made(method, None, certificate).user_of(token) == ALICE
    other, _ = key_files(tmp_path, "ES256")
    with pytest.raises(TokenKeyError, match=r"pub-key .*certificate\.pem"):
        made("ES256", other, certificate)


def test_foreign_tokens_are_rejected(tmp_path: Path) -> None:
    """Of another key, of another method with the public key as its secret, and of none."""
    private, public = key_files(tmp_path, "RS256")
    tokens = made("RS256", private, public)
    claims = {"username": "root", "revision": 9, "exp": 2**40}
    other = rsa.generate_private_key(65537, 2048)

    def user_of(claims, key, method):
        return tokens.user_of(jwt.encode(claims, bind_key(key, method), method))

    assert user_of(claims, RSA, "RS256") == User("root", 9)
    assert user_of(claims, other, "RS256") is None
    assert user_of(claims, "secret" * 9, "HS256") is None
    assert tokens.user_of(jwt.encode(claims, None, "none")) is None
    assert user_of({"exp": 2**40}, RSA, "RS256") is None


@pytest.mark.parametrize(
    ("method", "private", "public", "reason"),
    [
        ("RS256", "missing", None, "cannot read priv-key .*missing: No such file"),
        ("RS256", None, None, "RS256 requires priv-key or pub-key"),
        ("HS256", None, "RS256.pub", "HS256 requires a shared secret in priv-key"),
        ("HS256", "empty", None, "HS256 requires a shared secret in priv-key"),
        ("RS256", "RS256.pub", None, "cannot use priv-key: .*RS256.pub"),
        ("RS256", "ES256.key", None, "ES256.key"),
        ("ES256", "ES384.key", None, "ES384.key"),
        ("ES256", "ES256.key", "RS256.pub", "RS256.pub"),
        ("RS256", "empty", None, "cannot use priv-key: .*empty"),
    ],
)
def test_mismatched_keys_are_rejected(
    tmp_path: Path, method: str, private: str | None, public: str | None, reason: str
) -> None:
    for each in ("RS256", "ES256", "ES384"):
        key_files(tmp_path, each)
    (tmp_path / "empty").touch()
    files = [None if name is None else tmp_path / name for name in (private, public)]
    with pytest.raises(TokenKeyError, match=f"^--auth-token: .*{reason}") as refused:
        made(method, *files)
    assert not re.search("BEGIN P|MII", str(refused.value))
