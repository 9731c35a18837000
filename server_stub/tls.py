"""TLS contexts from the files that the flags name."""

from __future__ import annotations

import asyncio
import logging
import re
import ssl
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, Self

from .client_certificates import CallerRules, RevocationList
from .config import PeerTlsSettings, TlsSettings
from .self_signed import ensure_certificate

log = logging.getLogger(__name__)

_VERSIONS: Final = {
    "TLS1.2": ssl.TLSVersion.TLSv1_2,
    "TLS1.3": ssl.TLSVersion.TLSv1_3,
    "": ssl.TLSVersion.MAXIMUM_SUPPORTED,
}
FRESH_SECONDS: Final = 1.0
"""How often to look whether a file has changed."""


Versions = list[tuple[int, int]]
"""Times of the last change and sizes of files."""


class TlsError(Exception):
    """A certificate or key cannot be used; the text names the flag and the file."""


class RenewableContext(ssl.SSLContext):
    """A context for asyncio that can leave its new connections to another one.

    Nothing can be taken out of a context: beside a new certificate with another kind of key, the
    old one would remain in use.
    """

    successor: ssl.SSLContext | None = None

    def wrap_bio(self, *arguments: Any, **options: Any) -> ssl.SSLObject:
        """Begin a connection."""
        if self.successor is not None:
            return self.successor.wrap_bio(*arguments, **options)
        return super().wrap_bio(*arguments, **options)


@dataclass(frozen=True, slots=True)
class Loaded:
    """A context, and how to make it again from its files."""

    context: RenewableContext
    files: tuple[Path, ...]
    make: Callable[[], ssl.SSLContext]
    """Raises ``TlsError``."""
    versions: Versions
    """Of the files, from before they were loaded: they may change before anyone watches them."""

    @classmethod
    def of(cls, make: Callable[[], RenewableContext], *files: Path | None) -> Self:
        """Make the context; raises ``TlsError``."""
        given = tuple(file for file in files if file is not None)
        versions = _versions(given)
        return cls(make(), given, make, versions)


@dataclass(frozen=True, slots=True)
class PeerTls:
    """What a member needs to connect to the others by TLS; all empty without TLS."""

    server: ssl.SSLContext | None = None
    client: ssl.SSLContext | None = None
    callers: CallerRules = field(default_factory=CallerRules)
    loaded: tuple[Loaded, ...] = ()


def client_port(tls: TlsSettings, hosts: Sequence[str] = ()) -> tuple[Loaded, CallerRules]:
    """Make the context of the client port. Raises ``TlsError``.

    ``hosts`` are those of the URLs, for a certificate that the server makes itself.
    """
    loaded = _listening_context(tls, tls.cert_file, tls.key_file, "", hosts)
    return loaded, CallerRules(frozenset(), frozenset(tls.allowed_hostnames), _revoked(tls))


def peer_tls(tls: PeerTlsSettings | None, hosts: Sequence[str] = ()) -> PeerTls:
    """Make the contexts for accepting and for calling members. Raises ``TlsError``."""
    if tls is None:
        return PeerTls()
    loaded = []
    if tls.cert_file is not None and tls.key_file is not None:
        loaded.append(_listening_context(tls, tls.cert_file, tls.key_file, "peer-", hosts))
    server = loaded[0].context if loaded else None
    loaded.append(_calling_context(tls))
    names = frozenset(filter(None, tls.allowed_cn.split(",")))
    callers = CallerRules(names, frozenset(tls.allowed_hostnames), _revoked(tls))
    return PeerTls(server, loaded[-1].context, callers, tuple(loaded))


async def keep_fresh(loaded: Sequence[Loaded]) -> None:
    """Load certificates and keys again when their files change, forever.

    New connections get them. Files that do not belong together, as while they are replaced one
    after the other, change nothing.
    """
    known = {id(each): each.versions for each in loaded}
    while True:
        await asyncio.sleep(FRESH_SECONDS)
        for each in loaded:
            versions = _versions(each.files)
            if versions == known[id(each)]:
                continue
            known[id(each)] = versions
            try:
                each.context.successor = each.make()
            except TlsError as error:
                log.warning("cannot use changed certificates yet: %s", error)
            else:
                log.info("loaded changed certificates", extra={"files": list(each.files)})


def _versions(files: Sequence[Path]) -> Versions:
    found = []
    for path in files:
        try:
            status = path.stat()
        except OSError:
            found.append((0, 0))
        else:
            found.append((status.st_mtime_ns, status.st_size))
    return found


def _revoked(tls: TlsSettings | PeerTlsSettings) -> RevocationList | None:
    return None if tls.crl_file is None else RevocationList(tls.crl_file)


def _listening_context(
    tls: TlsSettings | PeerTlsSettings,
    certificate: Path,
    key: Path,
    prefix: str,
    hosts: Sequence[str],
) -> Loaded:
    if tls.self_signed_years:
        try:
            ensure_certificate(certificate, key, hosts, tls.self_signed_years)
        except OSError as error:
            raise TlsError(f"cannot make a certificate for --{prefix}auto-tls: {error}") from error
    authority = tls.trusted_ca_file

    def make() -> RenewableContext:
        context = RenewableContext(ssl.PROTOCOL_TLS_SERVER)
        _limit(context, tls)
        _load_certificate(context, certificate, key, prefix)
        if authority is not None:
            _load_authorities(context, authority, prefix)
        if tls.client_cert_auth or authority is not None:  # in etcd either flag asks for them
            context.verify_mode = ssl.CERT_REQUIRED
        if isinstance(tls, TlsSettings):
            context.set_alpn_protocols(["h2", "http/1.1"])
        return context

    return Loaded.of(make, certificate, key, authority)


def _calling_context(tls: PeerTlsSettings) -> Loaded:
    """Make the context for calling members: the host in the URL must be in their certificate.

    The system's authorities count only if no flag names one. Members that make their certificates
    themselves accept any, as in etcd.
    """
    certificate, key = tls.client_cert_file, tls.client_key_file
    flag = "peer-client-"
    if certificate is None or key is None:
        certificate, key, flag = tls.cert_file, tls.key_file, "peer-"
    authority = tls.trusted_ca_file

    def make() -> RenewableContext:
        context = RenewableContext(ssl.PROTOCOL_TLS_CLIENT)
        _limit(context, tls)
        if certificate is not None and key is not None:
            _load_certificate(context, certificate, key, flag)
        if authority is not None:
            _load_authorities(context, authority, "peer-")
        if tls.self_signed_years:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        elif authority is None:
            context.load_default_certs(ssl.Purpose.SERVER_AUTH)
        return context

    return Loaded.of(make, certificate, key, authority)


def _limit(context: ssl.SSLContext, tls: TlsSettings | PeerTlsSettings) -> None:
    context.minimum_version = _VERSIONS[tls.min_version]
    context.maximum_version = _VERSIONS[tls.max_version]
    if tls.ciphers:
        try:
            context.set_ciphers(":".join(tls.ciphers))
        except ssl.SSLError as error:
            raise TlsError(f"OpenSSL here has none of the --cipher-suites: {error}") from error


def _load_certificate(context: ssl.SSLContext, certificate: Path, key: Path, prefix: str) -> None:
    try:
        context.load_cert_chain(certificate, key, _no_password)
    except OSError as error:  # ssl.SSLError is one
        raise TlsError(
            f"cannot use --{prefix}cert-file {certificate} with --{prefix}key-file {key}:"
            f" {_wrong_file(certificate, key) or error}"
        ) from error


def _wrong_file(certificate: Path, key: Path) -> str:
    """Return which of the files is wrong by itself, which OpenSSL does not say; empty: none."""
    for path, kind in ((certificate, "CERTIFICATE"), (key, "PRIVATE KEY")):
        try:
            is_whole = re.search(rf"-----END [A-Z ]*{kind}-----".encode(), path.read_bytes())
        except OSError as error:
            return f"{path}: {error.strerror}"
        if is_whole is None:
            return f"{path} has no {kind.lower()}, or only a part of it"
    return ""


def _no_password() -> str:
    """Refuse, instead of letting OpenSSL ask at the terminal while everything else waits."""
    raise OSError("the key is encrypted, and no flag has a password for it")


def _load_authorities(context: ssl.SSLContext, authorities: Path, prefix: str) -> None:
    try:
        context.load_verify_locations(authorities)
    except OSError as error:
        raise TlsError(f"cannot use --{prefix}trusted-ca-file {authorities}: {error}") from error
