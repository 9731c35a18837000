"""Checks on client certificates beyond chain validation: allowed names and revocation."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import Any, Final

lazy from cryptography import x509

from ..base.text.pem_files import Pem


class RevocationList:
    """A certificate revocation list (CRL) that is reloaded when its file changes."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._version: tuple[int, int] | None = None
        self._revoked: frozenset[int] = frozenset()

    def has(self, serial_number: int) -> bool:
        """Return whether a serial number is revoked.

        Raises:
            OSError: The file cannot be read.
            ValueError: The file is not a valid CRL.
        """
        found = self.path.stat()
        version = found.st_mtime_ns, found.st_size
        if version != self._version:
            self._revoked = _parse_crl(self.path.read_bytes())
            self._version = version
        return serial_number in self._revoked


def _parse_crl(data: bytes) -> frozenset[int]:
    """Return the serial numbers in a DER list, or in all the lists of a PEM file."""
    pem = Pem.parse("invalid CRL", "the file", data)
    pem.check_complete()
    lists = [x509.load_pem_x509_crl(block) for block in pem.labeled(b"X509 CRL")]
    if not lists and not data.startswith(b"\x30"):  # DER starts with an ASN.1 sequence
        raise pem.missing("revocation list")
    lists = lists or [x509.load_der_x509_crl(data)]
    return frozenset(entry.serial_number for each in lists for entry in each)


@dataclass(frozen=True, slots=True)
class CallerRules:
    """The client certificate rules of one port. The defaults allow every certificate."""

    common_names: frozenset[str] = frozenset()
    """The allowed common names. An empty set allows any."""
    hostnames: frozenset[str] = frozenset()
    """Host names or IP addresses of which the certificate must match one. Empty allows any."""
    revoked: RevocationList | None = field(default=None, compare=False)

    def problem(self, certificate: Mapping[str, Any] | None) -> str:
        """Return the reason to reject a client, or "" to accept it.

        Args:
            certificate: A verified certificate from ``getpeercert()``. It is None or empty if the
                client sent none, which is rejected only if names or hosts are restricted.
        """
        certificate = certificate or {}
        if self.common_names and common_name(certificate) not in self.common_names:
            return "the certificate's common name is not allowed"
        if self.hostnames and not any(_matches_host(certificate, name) for name in self.hostnames):
            return "the certificate does not match any allowed host name"
        if self.revoked is None or not certificate:
            return ""
        try:
            is_revoked = self.revoked.has(int(certificate["serialNumber"], 16))
        except (OSError, ValueError) as error:
            return f"cannot use the revocation list {self.revoked.path}: {error}"
        return "the certificate is revoked" if is_revoked else ""


ANY_CALLER: Final = CallerRules()


def common_name(certificate: Mapping[str, Any]) -> str:
    """Return a certificate's common name, or "" if it has none."""
    names = dict(part for group in certificate.get("subject", ()) for part in group)
    return str(names.get("commonName", ""))


def _matches_host(certificate: Mapping[str, Any], hostname: str) -> bool:
    """Return whether a subject alternative name matches. A wildcard covers one leading label."""
    names = [(kind, _normalize(name)) for kind, name in certificate.get("subjectAltName", ())]
    wanted = _normalize(hostname)
    if isinstance(wanted, str):
        _, _, domain = wanted.partition(".")
        return ("DNS", wanted) in names or ("DNS", f"*.{domain}") in names
    return ("IP Address", wanted) in names


def _normalize(name: str) -> str | IPv4Address | IPv6Address:
    """Normalize a name for comparison by parsing an IP address or lowercasing a host name."""
    try:
        return ip_address(name)
    except ValueError:
        return name.lower()
