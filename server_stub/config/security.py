"""TLS and token settings, their flags, and the checks across those flags."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from . import values as read
from .ciphers import cipher_suites
from .flag import SECURITY, Flag, FlagError, fields_of, flags_of
from .values import Url

CERTIFICATES: Final = "fixtures"
"""The subdirectory of the data directory for self-signed certificates, named as in etcd."""
SIGN_METHODS: Final = (
    *(kind + size for kind in ("RS", "PS", "ES", "HS") for size in ("256", "384", "512")),
    "EdDSA",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class _CommonTls:
    """The settings shared by the client port and the peer port. Files are in PEM format."""

    self_signed_years: int = Flag(
        SECURITY,
        "self-signed-cert-validity",
        "1",
        read.between(0, 1000),
        "validity of self-signed certificates, in years (0: 1)",
        zero=1,
    ).field(0)
    """0 means that the server does not create a certificate."""
    ciphers: tuple[str, ...] = Flag(
        SECURITY,
        "cipher-suites",
        "",
        cipher_suites,
        "TLS 1.2 cipher suites ('': OpenSSL's defaults)",
    ).field()
    """The cipher suites under their OpenSSL names."""
    min_version: str = Flag(
        SECURITY,
        "tls-min-version",
        "TLS1.2",
        read.one_of("TLS1.2", "TLS1.3"),
        "minimum TLS version",
    ).field()
    max_version: str = Flag(
        SECURITY,
        "tls-max-version",
        "",
        read.one_of("", "TLS1.2", "TLS1.3"),
        "maximum TLS version ('': no limit)",
    ).field()


@dataclass(frozen=True, slots=True, kw_only=True)
class TlsSettings(_CommonTls):
    """TLS settings for the client port."""

    cert_file: Path
    key_file: Path
    client_cert_auth: bool = Flag(
        SECURITY, "client-cert-auth", "false", read.boolean, "require client certificates"
    ).field()
    trusted_ca_file: Path | None = Flag(
        SECURITY,
        "trusted-ca-file",
        "",
        read.path,
        "CA that signs client certificates (PEM)",
    ).field()
    crl_file: Path | None = Flag(
        SECURITY, "client-crl-file", "", read.path, "revocation list for client certificates"
    ).field()
    """PEM or DER."""
    allowed_hostnames: tuple[str, ...] = Flag(
        SECURITY,
        "client-cert-allowed-hostname",
        "",
        read.words,
        "host names, one of which a client certificate must match ('': any)",
    ).field()


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerTlsSettings(_CommonTls):
    """TLS settings for peer traffic."""

    cert_file: Path | None = Flag(
        SECURITY, "peer-cert-file", "", read.path, "certificate for the peer port (PEM)"
    ).field()
    """If None, the member listens in plaintext and connects to peers without a certificate."""
    key_file: Path | None = Flag(
        SECURITY, "peer-key-file", "", read.path, "private key for the peer port (PEM)"
    ).field()
    client_cert_auth: bool = Flag(
        SECURITY, "peer-client-cert-auth", "false", read.boolean, "require peer certificates"
    ).field()
    trusted_ca_file: Path | None = Flag(
        SECURITY,
        "peer-trusted-ca-file",
        "",
        read.path,
        "CA that signs peer certificates (PEM)",
    ).field()
    """None selects the system's CAs."""
    allowed_cn: str = Flag(
        SECURITY,
        "peer-cert-allowed-cn",
        "",
        read.text,
        "common names, one of which a peer certificate must have ('': any)",
    ).field()
    """A comma-separated list."""
    client_cert_file: Path | None = Flag(
        SECURITY,
        "peer-client-cert-file",
        "",
        read.path,
        "certificate for connecting to peers ('': --peer-cert-file)",
    ).field()
    client_key_file: Path | None = Flag(
        SECURITY, "peer-client-key-file", "", read.path, "private key for --peer-client-cert-file"
    ).field()
    allowed_hostnames: tuple[str, ...] = Flag(
        SECURITY,
        "peer-cert-allowed-hostname",
        "",
        read.words,
        "host names, one of which a peer certificate must match ('': any)",
    ).field()
    crl_file: Path | None = Flag(
        SECURITY, "peer-crl-file", "", read.path, "revocation list for peer certificates"
    ).field()
    """PEM or DER."""


_SHARED_FLAGS: Final = tuple(flags_of(_CommonTls).values())
TLS_FLAGS: Final = (
    Flag(SECURITY, "cert-file", "", read.path, "certificate for the client port (PEM)"),
    Flag(SECURITY, "key-file", "", read.path, "private key for the client port (PEM)"),
    *(flag for flag in flags_of(TlsSettings).values() if flag not in _SHARED_FLAGS),
    Flag(
        SECURITY,
        "auto-tls",
        "false",
        read.boolean,
        "use a self-signed certificate for the client port",
    ),
    *(flag for flag in flags_of(PeerTlsSettings).values() if flag not in _SHARED_FLAGS),
    Flag(
        SECURITY,
        "peer-auto-tls",
        "false",
        read.boolean,
        "use a self-signed certificate for the peer port",
    ),
    *_SHARED_FLAGS,
)
"""The TLS flags in ``--help`` order: the client port's, the peer port's, then the shared ones."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JwtSettings:
    """JWT settings. Key files are in PEM format, or hold a secret for HS256 to HS512."""

    sign_method: str
    """One of ``SIGN_METHODS``."""
    private_key_file: Path | None = None
    """If None, the member only verifies tokens."""
    public_key_file: Path | None = None
    """A public key or a certificate. If None, the key is derived from the private key."""
    ttl_seconds: float = 300.0


def auth_token(value: str) -> JwtSettings | None:
    """Parse ``simple``, or a value such as ``jwt,sign-method=RS256,priv-key=FILE,ttl=10m``."""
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
    """Return the client port's TLS settings, or None if no URL uses TLS. May raise FlagError."""
    _check(values, "")
    names = ("listen-client-urls", "listen-client-http-urls", "listen-metrics-urls")
    urls = [url for name in names for url in values[name]]
    if not _secure(urls):
        if _any_set(values, ""):
            notices.append("the TLS flags have no effect: no listen URL uses https")
        return None
    _require_certificate(values, "", urls)
    return TlsSettings(**{**fields_of(TlsSettings, values), **_certificate(values, "", notices)})


def peer_tls(values: Mapping[str, Any], notices: list[str]) -> PeerTlsSettings | None:
    """Return the peer TLS settings, or None if there are none. May raise FlagError."""
    _check(values, "peer-")
    _require_certificate(values, "peer-", values["listen-peer-urls"])
    if not _any_set(values, "peer-") and not values["peer-cert-allowed-cn"]:
        return None
    certificate = _certificate(values, "peer-", notices)
    if values["peer-cert-allowed-cn"] and not values["peer-trusted-ca-file"]:
        raise FlagError("--peer-cert-allowed-cn requires --peer-trusted-ca-file")
    if not _secure(values["listen-peer-urls"]):
        notices.append(
            "the peer port accepts plaintext connections: no URL in --listen-peer-urls uses https"
        )
    return PeerTlsSettings(**{**fields_of(PeerTlsSettings, values), **certificate})


def _certificate(values: Mapping[str, Any], port: str, notices: list[str]) -> dict[str, Any]:
    """Return the settings for the configured certificate, or for a self-signed one."""
    given = values[f"{port}cert-file"]
    if given or not values[f"{port}auto-tls"]:
        if values[f"{port}auto-tls"]:
            notices.append(f"--{port}auto-tls has no effect: --{port}cert-file is set")
        return {"cert_file": given, "key_file": values[f"{port}key-file"], "self_signed_years": 0}
    data_dir = read.data_dir(values["data-dir"], values["name"])
    directory = data_dir / CERTIFICATES / ("peer" if port else "client")
    return {"cert_file": directory / "cert.pem", "key_file": directory / "key.pem"}


def _check(values: Mapping[str, Any], port: str) -> None:
    """Raise ``FlagError`` for inconsistent flags, even if TLS is not used."""
    if bool(values[f"{port}cert-file"]) != bool(values[f"{port}key-file"]):
        raise FlagError(f"--{port}cert-file and --{port}key-file must be set together")
    if values[f"{port}client-cert-auth"] and not values[f"{port}trusted-ca-file"]:
        raise FlagError(f"--{port}client-cert-auth requires --{port}trusted-ca-file")
    if port and bool(values["peer-client-cert-file"]) != bool(values["peer-client-key-file"]):
        raise FlagError("--peer-client-cert-file and --peer-client-key-file must be set together")
    for name in ("crl-file", "cert-allowed-hostname"):
        rule = f"{port or 'client-'}{name}"
        if values[rule] and not values[f"{port}trusted-ca-file"]:
            raise FlagError(f"--{rule} requires --{port}trusted-ca-file to verify certificates")
    if values["tls-min-version"] > (values["tls-max-version"] or "TLS9"):
        raise FlagError("--tls-min-version must not be higher than --tls-max-version")
    if values["cipher-suites"] and values["tls-min-version"] == "TLS1.3":
        raise FlagError("--cipher-suites has no effect with --tls-min-version=TLS1.3")


def _require_certificate(values: Mapping[str, Any], port: str, urls: Sequence[Url]) -> None:
    for url in _secure(urls):
        if not values[f"{port}cert-file"] and not values[f"{port}auto-tls"]:
            raise FlagError(
                f"cannot listen on TLS for {url}: set --{port}cert-file and --{port}key-file,"
                f" or --{port}auto-tls"
            )


def _any_set(values: Mapping[str, Any], port: str) -> bool:
    names = ("cert-file", "trusted-ca-file", "client-cert-auth", "auto-tls")
    return any(values[port + name] for name in names)


def _secure(urls: Sequence[Url]) -> list[Url]:
    return [url for url in urls if url.is_secure]
