"""Settings of TLS and of tokens, with their flags, and which of these flags go together."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from . import values as read
from .ciphers import cipher_suites
from .flag import SECURITY, Flag, FlagError, fields_of, flags_of
from .values import Url

CERTIFICATES: Final = "fixtures"
"""Where in the data directory certificates are kept that the server makes; etcd's name."""
SIGN_METHODS: Final = (
    *(kind + size for kind in ("RS", "PS", "ES", "HS") for size in ("256", "384", "512")),
    "EdDSA",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class _AnyTls:
    """What is the same for the client port and the peer port; files are PEM."""

    self_signed_years: int = Flag(
        SECURITY,
        "self-signed-cert-validity",
        "1",
        read.between(0, 1000),
        "validity of self-signed certificates, in years (0: 1)",
        zero=1,
    ).field(0)
    """0: the server makes no certificate."""
    ciphers: tuple[str, ...] = Flag(
        SECURITY, "cipher-suites", "", cipher_suites, "suites of TLS 1.2 ('': OpenSSL's choice)"
    ).field()
    """By OpenSSL's names."""
    min_version: str = Flag(
        SECURITY,
        "tls-min-version",
        "TLS1.2",
        read.one_of("TLS1.2", "TLS1.3"),
        "oldest version of TLS",
    ).field()
    max_version: str = Flag(
        SECURITY,
        "tls-max-version",
        "",
        read.one_of("", "TLS1.2", "TLS1.3"),
        "newest one ('': any)",
    ).field()


@dataclass(frozen=True, slots=True, kw_only=True)
class TlsSettings(_AnyTls):
    """TLS of the client port."""

    cert_file: Path
    key_file: Path
    client_cert_auth: bool = Flag(
        SECURITY, "client-cert-auth", "false", read.boolean, "require certificates from clients"
    ).field()
    trusted_ca_file: Path | None = Flag(
        SECURITY,
        "trusted-ca-file",
        "",
        read.path,
        "authority that signs clients' certificates (PEM)",
    ).field()
    crl_file: Path | None = Flag(
        SECURITY, "client-crl-file", "", read.path, "clients' certificates that are revoked"
    ).field()
    """PEM or DER."""
    allowed_hostnames: tuple[str, ...] = Flag(
        SECURITY,
        "client-cert-allowed-hostname",
        "",
        read.words,
        "hosts of which clients' certificates must name one",
    ).field()
    """Empty: any."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerTlsSettings(_AnyTls):
    """TLS between members."""

    cert_file: Path | None = Flag(
        SECURITY, "peer-cert-file", "", read.path, "certificate of the peer port (PEM)"
    ).field()
    """None: this member listens in clear text, and connects to others without a certificate."""
    key_file: Path | None = Flag(
        SECURITY, "peer-key-file", "", read.path, "private key of the peer port (PEM)"
    ).field()
    client_cert_auth: bool = Flag(
        SECURITY, "peer-client-cert-auth", "false", read.boolean, "require certificates from peers"
    ).field()
    trusted_ca_file: Path | None = Flag(
        SECURITY,
        "peer-trusted-ca-file",
        "",
        read.path,
        "authority that signs peers' certificates (PEM)",
    ).field()
    """None: the system's authorities."""
    allowed_cn: str = Flag(
        SECURITY,
        "peer-cert-allowed-cn",
        "",
        read.text,
        "common names of which peers' certificates must have one",
    ).field()
    """Comma-separated. Empty: any."""
    client_cert_file: Path | None = Flag(
        SECURITY,
        "peer-client-cert-file",
        "",
        read.path,
        "certificate for calling peers ('': the same)",
    ).field()
    client_key_file: Path | None = Flag(
        SECURITY, "peer-client-key-file", "", read.path, "its private key"
    ).field()
    allowed_hostnames: tuple[str, ...] = Flag(
        SECURITY,
        "peer-cert-allowed-hostname",
        "",
        read.words,
        "hosts of which peers' certificates must name one",
    ).field()
    """Empty: any."""
    crl_file: Path | None = Flag(
        SECURITY, "peer-crl-file", "", read.path, "peers' certificates that are revoked"
    ).field()
    """PEM or DER."""


_OF_BOTH: Final = tuple(flags_of(_AnyTls).values())
TLS_FLAGS: Final = (
    Flag(SECURITY, "cert-file", "", read.path, "certificate of the client port (PEM)"),
    Flag(SECURITY, "key-file", "", read.path, "private key of the client port (PEM)"),
    *(flag for flag in flags_of(TlsSettings).values() if flag not in _OF_BOTH),
    Flag(SECURITY, "auto-tls", "false", read.boolean, "make a certificate for the client port"),
    *(flag for flag in flags_of(PeerTlsSettings).values() if flag not in _OF_BOTH),
    Flag(SECURITY, "peer-auto-tls", "false", read.boolean, "make a certificate for the peer port"),
    *_OF_BOTH,
)
"""Those of the client port, those between members, and those of both."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JwtSettings:
    """JSON web tokens; the files of keys are PEM, or a secret for the methods HS256 to HS512."""

    sign_method: str
    """One of ``SIGN_METHODS``."""
    private_key_file: Path | None = None
    """None: this member only checks tokens."""
    public_key_file: Path | None = None
    """A key or a certificate with it. None: the one that belongs to the private key."""
    ttl_seconds: float = 300.0


def auth_token(value: str) -> JwtSettings | None:
    """``simple``, or ``jwt`` with options: ``jwt,sign-method=RS256,priv-key=FILE,ttl=10m``."""
    kind, *parts = value.split(",")
    if kind == "simple":
        return None
    if kind != "jwt":
        raise ValueError('must be "simple" or "jwt,sign-method=...,priv-key=FILE"')
    options = {name: text for name, _, text in (part.partition("=") for part in parts)}
    unknown = options.keys() - {"sign-method", "priv-key", "pub-key", "ttl"}
    if unknown or len(options) < len(parts):
        raise ValueError(f"unknown or repeated options: {', '.join(sorted(unknown)) or value}")
    method = options.get("sign-method", "")
    if method not in SIGN_METHODS:
        raise ValueError(f"sign-method must be one of {', '.join(SIGN_METHODS)}")
    ttl_seconds = read.duration(options.get("ttl", "5m"))
    if ttl_seconds <= 0:
        raise ValueError("ttl must be positive")
    return JwtSettings(
        sign_method=method,
        private_key_file=read.path(options.get("priv-key", "")),
        public_key_file=read.path(options.get("pub-key", "")),
        ttl_seconds=ttl_seconds,
    )


def tls(values: Mapping[str, Any], notices: list[str]) -> TlsSettings | None:
    """Return the TLS settings of the client port; None: no URL is https. Raises ``FlagError``."""
    _check(values, "")
    names = ("listen-client-urls", "listen-client-http-urls", "listen-metrics-urls")
    urls = [url for name in names for url in values[name]]
    if not _secure(urls):
        if _any_set(values, ""):
            notices.append("the TLS flags have no effect: no URL to listen on is https")
        return None
    _need_certificate(values, "", urls)
    return TlsSettings(**{**fields_of(TlsSettings, values), **_certificate(values, "", notices)})


def peer_tls(values: Mapping[str, Any], notices: list[str]) -> PeerTlsSettings | None:
    """Return the TLS settings between members; None: not configured. Raises ``FlagError``."""
    _check(values, "peer-")
    _need_certificate(values, "peer-", values["listen-peer-urls"])
    if not _any_set(values, "peer-") and not values["peer-cert-allowed-cn"]:
        return None
    certificate = _certificate(values, "peer-", notices)
    if values["peer-cert-allowed-cn"] and not values["peer-trusted-ca-file"]:
        raise FlagError("--peer-cert-allowed-cn needs --peer-trusted-ca-file")
    if not _secure(values["listen-peer-urls"]):
        notices.append(
            "the peer port accepts connections in clear text: no --listen-peer-urls is https"
        )
    return PeerTlsSettings(**{**fields_of(PeerTlsSettings, values), **certificate})


def _certificate(values: Mapping[str, Any], port: str, notices: list[str]) -> dict[str, Any]:
    """Return the settings of the certificate: the given one, or the one that the server makes."""
    given = values[f"{port}cert-file"]
    if given or not values[f"{port}auto-tls"]:
        if values[f"{port}auto-tls"]:
            notices.append(f"--{port}auto-tls has no effect: --{port}cert-file has a certificate")
        return {"cert_file": given, "key_file": values[f"{port}key-file"], "self_signed_years": 0}
    data_dir = read.data_dir(values["data-dir"], values["name"])
    made = data_dir / CERTIFICATES / ("peer" if port else "client")
    return {"cert_file": made / "cert.pem", "key_file": made / "key.pem"}


def _check(values: Mapping[str, Any], port: str) -> None:
    """Raise ``FlagError`` for inconsistent flags, also if TLS is not used."""
    if bool(values[f"{port}cert-file"]) != bool(values[f"{port}key-file"]):
        raise FlagError(f"--{port}cert-file and --{port}key-file go together")
    if values[f"{port}client-cert-auth"] and not values[f"{port}trusted-ca-file"]:
        raise FlagError(f"--{port}client-cert-auth needs --{port}trusted-ca-file")
    if port and bool(values["peer-client-cert-file"]) != bool(values["peer-client-key-file"]):
        raise FlagError("--peer-client-cert-file and --peer-client-key-file go together")
    for name in ("crl-file", "cert-allowed-hostname"):
        rule = f"{port or 'client-'}{name}"
        if values[rule] and not values[f"{port}trusted-ca-file"]:
            raise FlagError(
                f"--{rule} needs --{port}trusted-ca-file: no certificates are asked for"
            )
    if values["tls-min-version"] > (values["tls-max-version"] or "TLS9"):
        raise FlagError("--tls-min-version is above --tls-max-version")
    if values["cipher-suites"] and values["tls-min-version"] == "TLS1.3":
        raise FlagError("--cipher-suites has no effect with --tls-min-version=TLS1.3")


def _need_certificate(values: Mapping[str, Any], port: str, urls: Sequence[Url]) -> None:
    for url in _secure(urls):
        if not values[f"{port}cert-file"] and not values[f"{port}auto-tls"]:
            raise FlagError(
                f"cannot listen on TLS for {url}: give --{port}cert-file and --{port}key-file,"
                f" or --{port}auto-tls"
            )


def _any_set(values: Mapping[str, Any], port: str) -> bool:
    names = ("cert-file", "trusted-ca-file", "client-cert-auth", "auto-tls")
    return any(values[port + name] for name in names)


def _secure(urls: Sequence[Url]) -> list[Url]:
    return [url for url in urls if url.is_secure]
