"""TLS contexts for the client and peer ports, with certificate reloading."""

import asyncio
import logging
import ssl
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, Self

from ..base.text.pem_files import Pem, PemError, load_authorities, load_key_pair
from .client_certificates import CallerRules, RevocationList
from .config import PeerTlsSettings, TlsSettings
from .self_signed import ensure_certificate

log = logging.getLogger(__name__)

_TLS_VERSIONS: Final = {
    "TLS1.2": ssl.TLSVersion.TLSv1_2,
    "TLS1.3": ssl.TLSVersion.TLSv1_3,
    "": ssl.TLSVersion.MAXIMUM_SUPPORTED,
}
FRESH_SECONDS: Final = 1.0
"""The interval between checks for changed certificate files."""


Versions = list[tuple[int, int]]
"""The modification time and size of each file."""


class TlsError(Exception):
    """An unusable TLS setting, certificate or key. The message names the flag and the file."""


class RenewableContext(ssl.SSLContext):
    """An SSL context for asyncio that delegates new connections to its ``successor``.

    Reloading in place is not enough, because a certificate cannot be removed from a context. If the
    new certificate had a different key type, OpenSSL would keep using the old one as well.
    """

    successor: ssl.SSLContext | None = None

    def wrap_bio(self, *arguments: Any, **options: Any) -> ssl.SSLObject:
        """Create the TLS state of a new connection from the newest context."""
        if self.successor is not None:
            return self.successor.wrap_bio(*arguments, **options)
        return super().wrap_bio(*arguments, **options)


@dataclass(frozen=True, slots=True)
class Loaded:
    """An SSL context with the files and the factory that are needed to reload it."""

    context: RenewableContext
    files: tuple[Path, ...]
    make: Callable[[], ssl.SSLContext]
    """Builds a new context from the files. Raises ``TlsError``."""
    versions: Versions
    """The file versions from before the load, so that no later change is missed."""

    @classmethod
    def of(cls, make: Callable[[], RenewableContext], *files: Path | None) -> Self:
        """Record the versions of the files, and then build the context. Raises ``TlsError``."""
        given = tuple(file for file in files if file is not None)
        versions = _file_versions(given)
        return cls(make(), given, make, versions)


@dataclass(frozen=True, slots=True)
class PeerTls:
    """The TLS contexts and certificate rules for peer connections. The defaults mean no TLS."""

    server: ssl.SSLContext | None = None
    client: ssl.SSLContext | None = None
    callers: CallerRules = field(default_factory=CallerRules)
    loaded: tuple[Loaded, ...] = ()


def client_port(tls: TlsSettings, hosts: Sequence[str] = ()) -> tuple[Loaded, CallerRules]:
    """Build the client port's context and certificate rules.

    ``hosts`` are the host names to include in a self-signed certificate.

    Raises:
        TlsError: A certificate, key or setting is unusable.
    """
    loaded = _server_context(tls, tls.cert_file, tls.key_file, "", hosts)
    return loaded, CallerRules(frozenset(), frozenset(tls.allowed_hostnames), _revocation_list(tls))


def peer_tls(tls: PeerTlsSettings | None, hosts: Sequence[str] = ()) -> PeerTls:
    """Build the contexts for incoming and outgoing peer connections. Raises ``TlsError``."""
    if tls is None:
        return PeerTls()
    loaded = []
    if tls.cert_file is not None and tls.key_file is not None:
        loaded.append(_server_context(tls, tls.cert_file, tls.key_file, "peer-", hosts))
    server = loaded[0].context if loaded else None
    loaded.append(_dialing_context(tls))
    names = frozenset(filter(None, tls.allowed_cn.split(",")))
    callers = CallerRules(names, frozenset(tls.allowed_hostnames), _revocation_list(tls))
    return PeerTls(server, loaded[-1].context, callers, tuple(loaded))


async def keep_fresh(loaded: Sequence[Loaded]) -> None:
    """Reload certificates and keys whenever their files change, until canceled.

    Only new connections use the reloaded files. If the files are inconsistent, for example while
    they are replaced one at a time, the previous context stays in use.
    """
    known = {id(each): each.versions for each in loaded}
    while True:
        await asyncio.sleep(FRESH_SECONDS)
        for each in loaded:
            versions = _file_versions(each.files)
            if versions == known[id(each)]:
                continue
            known[id(each)] = versions
            try:
                each.context.successor = each.make()
            except TlsError as error:
                log.warning(
                    "failed to reload TLS certificates, keeping the previous ones: %s", error
                )
            else:
                log.info("reloaded TLS certificates", extra={"files": list(each.files)})


def _file_versions(files: Sequence[Path]) -> Versions:
    found = []
    for path in files:
        try:
            status = path.stat()
        except OSError:
            found.append((0, 0))
        else:
            found.append((status.st_mtime_ns, status.st_size))
    return found


def _revocation_list(tls: TlsSettings | PeerTlsSettings) -> RevocationList | None:
    return None if tls.crl_file is None else RevocationList(tls.crl_file)


def _server_context(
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
            raise TlsError(
                f"cannot generate a certificate for --{prefix}auto-tls: {error}"
            ) from error
    authority = tls.trusted_ca_file

    def make() -> RenewableContext:
        context = RenewableContext(ssl.PROTOCOL_TLS_SERVER)
        _set_versions_and_ciphers(context, tls)
        _load_certificate(context, certificate, key, prefix)
        if authority is not None:
            _load_authorities(context, authority, prefix)
        if tls.client_cert_auth or authority is not None:  # as in etcd, either is enough
            context.verify_mode = ssl.CERT_REQUIRED
        if isinstance(tls, TlsSettings):
            context.set_alpn_protocols(["h2", "http/1.1"])
        return context

    return Loaded.of(make, certificate, key, authority)


def _dialing_context(tls: PeerTlsSettings) -> Loaded:
    """Build the context for dialing peers, whose certificates must match the host in their URL.

    The system's CAs are trusted only without ``--peer-trusted-ca-file``. With ``--peer-auto-tls``,
    peer certificates are not verified, as in etcd.
    """
    certificate, key = tls.client_cert_file, tls.client_key_file
    flag = "peer-client-"
    if certificate is None or key is None:
        certificate, key, flag = tls.cert_file, tls.key_file, "peer-"
    authority = tls.trusted_ca_file

    def make() -> RenewableContext:
        context = RenewableContext(ssl.PROTOCOL_TLS_CLIENT)
        _set_versions_and_ciphers(context, tls)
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


def _set_versions_and_ciphers(context: ssl.SSLContext, tls: TlsSettings | PeerTlsSettings) -> None:
    context.minimum_version = _TLS_VERSIONS[tls.min_version]
    context.maximum_version = _TLS_VERSIONS[tls.max_version]
    if tls.ciphers:
        try:
            context.set_ciphers(":".join(tls.ciphers))
        except ssl.SSLError as error:
            raise TlsError(f"OpenSSL supports none of the --cipher-suites: {error}") from error


def _load_certificate(context: ssl.SSLContext, certificate: Path, key: Path, prefix: str) -> None:
    try:
        pems = Pem.read(f"--{prefix}cert-file", certificate), Pem.read(f"--{prefix}key-file", key)
        load_key_pair(context, *pems)
    except PemError as error:
        raise TlsError(f"cannot use {error}") from error


def _load_authorities(context: ssl.SSLContext, authorities: Path, prefix: str) -> None:
    try:
        load_authorities(context, Pem.read(f"--{prefix}trusted-ca-file", authorities))
    except PemError as error:
        raise TlsError(f"cannot use {error}") from error
