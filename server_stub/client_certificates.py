"""Which certificates callers may have, beyond being signed by the right authority."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import Any, Final


class RevocationList:
    """The serial numbers in a file of revoked certificates, read again when it changes."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._version: tuple[int, int] | None = None
        self._revoked: frozenset[int] = frozenset()

    def has(self, serial_number: int) -> bool:
        """Return whether a certificate is revoked. Raises ``OSError``, ``ValueError``."""
        found = self.path.stat()
        version = found.st_mtime_ns, found.st_size
        if version != self._version:
            self._revoked = _serial_numbers_in(self.path.read_bytes())
            self._version = version
        return serial_number in self._revoked


def _serial_numbers_in(crl: bytes) -> frozenset[int]:
    from cryptography import x509

    load = x509.load_pem_x509_crl if crl.startswith(b"-----") else x509.load_der_x509_crl
    return frozenset(each.serial_number for each in load(crl))


@dataclass(frozen=True, slots=True)
class CallerRules:
    """The rules of one port; the empty ones allow every certificate."""

    common_names: frozenset[str] = frozenset()
    """A certificate must have one of them as its common name; empty: any."""
    hostnames: frozenset[str] = frozenset()
    """A certificate must be for one of them; empty: any."""
    revoked: RevocationList | None = field(default=None, compare=False)

    def problem(self, certificate: Mapping[str, Any] | None) -> str:
        """Return why a caller is refused; empty if it is not.

        ``certificate`` is what ``ssl`` says of a verified one; None or empty: the caller has none,
        which only a name that it must have speaks against.
        """
        certificate = certificate or {}
        if self.common_names and common_name(certificate) not in self.common_names:
            return "the certificate is for a name that is not allowed"
        if self.hostnames and not any(_is_for(certificate, name) for name in self.hostnames):
            return "the certificate is for a host that is not allowed"
        if self.revoked is None or not certificate:
            return ""
        try:
            is_revoked = self.revoked.has(int(certificate["serialNumber"], 16))
        except (OSError, ValueError) as error:
            return f"cannot use the revocation list {self.revoked.path}: {error}"
        return "the certificate is revoked" if is_revoked else ""


ANY_CALLER: Final = CallerRules()


def common_name(certificate: Mapping[str, Any]) -> str:
    """Return the common name in a certificate; empty if it has none."""
    names = dict(part for group in certificate.get("subject", ()) for part in group)
    return str(names.get("commonName", ""))


def _is_for(certificate: Mapping[str, Any], hostname: str) -> bool:
    """Return whether a certificate names a host, perhaps by a wildcard for its first label."""
    names = [(kind, _plain(name)) for kind, name in certificate.get("subjectAltName", ())]
    wanted = _plain(hostname)
    if isinstance(wanted, str):
        _, _, domain = wanted.partition(".")
        return ("DNS", wanted) in names or ("DNS", f"*.{domain}") in names
    return ("IP Address", wanted) in names


def _plain(name: str) -> str | IPv4Address | IPv6Address:
    """Return an address that equals its other spellings, or a name in lower case."""
    try:
        return ip_address(name)
    except ValueError:
        return name.lower()
