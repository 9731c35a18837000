"""The admission of callers by common name, by host and by revocation list."""

from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from etcd_pinwheel.server_stub.client_certificates import CallerRules, RevocationList
from tests.support.certificates import sign
from tests.support.server_stub.inprocess.revocations import revocation_list

HOST = "the certificate does not match any allowed host name"
NAME = "the certificate's common name is not allowed"


def certificate(*names: tuple[str, str], common_name: str = "a") -> dict[str, Any]:
    """A certificate in the form in which ``ssl`` returns it."""
    return {
        "subject": ((("organizationName", "o"),), (("commonName", common_name),)),
        "subjectAltName": names,
        "serialNumber": "0A",
    }


@pytest.mark.parametrize(
    ("allowed", "name", "problem"),
    [
        ("a.example.com", ("DNS", "a.example.com"), ""),
        ("A.Example.com", ("DNS", "a.example.COM"), ""),
        ("a.example.com", ("DNS", "*.example.com"), ""),
        ("a.b.example.com", ("DNS", "*.example.com"), HOST),
        ("example.com", ("DNS", "*.example.com"), HOST),
        ("a.example.com", ("DNS", "b.example.com"), HOST),
        ("10.0.0.1", ("IP Address", "10.0.0.1"), ""),
        ("::1", ("IP Address", "0:0:0:0:0:0:0:1"), ""),
        ("10.0.0.1", ("DNS", "10.0.0.1"), HOST),
        ("10.0.0.1", ("DNS", "*.0.0.1"), HOST),
    ],
)
def test_hosts(allowed: str, name: tuple[str, str], problem: str) -> None:
    rules = CallerRules(hostnames=frozenset({allowed, "other.example"}))
    assert rules.problem(certificate(name)) == problem


def test_common_names() -> None:
    rules = CallerRules(common_names=frozenset({"a", "b"}))
    assert rules.problem(certificate(common_name="b")) == ""
    assert rules.problem(certificate(common_name="c")) == NAME


def test_callers_without_a_certificate() -> None:
    assert CallerRules().problem(None) == ""
    assert CallerRules(revoked=RevocationList(Path("unused"))).problem({}) == ""
    assert CallerRules(common_names=frozenset({"a"})).problem(None) == NAME
    assert CallerRules(hostnames=frozenset({"a"})).problem({}) == HOST


@pytest.mark.parametrize("encoding", [Encoding.PEM, Encoding.DER])
def test_revoked_certificates(tmp_path: Path, encoding: Encoding) -> None:
    """The list is read again when it changes; while it cannot be used, nobody gets in."""
    authority, file = sign(tmp_path, "authority"), tmp_path / "revoked"
    rules, caller = CallerRules(revoked=RevocationList(file)), certificate()
    assert rules.problem(caller).startswith(f"cannot use the revocation list {file}: ")
    file.write_bytes(revocation_list(authority, encoding=encoding))
    assert rules.problem(caller) == ""
    whole = revocation_list(authority, 5, 10, encoding=encoding)
    file.write_bytes(whole[:-20])
    assert rules.problem(caller).startswith(f"cannot use the revocation list {file}: ")
    file.write_bytes(whole)
    assert rules.problem(caller) == "the certificate is revoked"
