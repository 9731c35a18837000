"""Loading of real-world PEM files: usable ones are accepted, and errors name the bad file."""

from __future__ import annotations

import os
import ssl
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives import serialization

from etcd_pinwheel import AsyncClient, Client, ConfigError, Endpoint, Tls
from etcd_pinwheel.client.transport.certificates import read_certificates
from tests.support.certificates import PEM_FORMS, sign


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A CA (``authority``) and two certificates it signed (``mine``, ``other``), with keys."""
    folder = tmp_path_factory.mktemp("pems")
    authority = sign(folder, "authority")
    for name in ("mine", "other"):
        sign(folder, name, authority)
    (folder / "empty.pem").touch()
    return folder


@pytest.mark.parametrize(
    ("ca", "cert", "key", "setting", "problem"),
    [
        ("authority.pem", "mine.key", "mine.pem", "cert", r"mine\.key contains the key and .*mine"),
        (None, "mine.pem", "other.key", "key", r"other\.key does not match .* in .*mine"),
        (None, "mine.pem", "mine.pem", "key", r"mine\.pem must contain a private key; got a cert"),
        (None, "mine.key", "mine.key", "cert", r"mine\.key must contain a certificate; got a key"),
        ("mine.key", None, None, "ca", r"mine\.key must contain a certificate; got a key"),
        ("empty.pem", None, None, "ca", r"empty\.pem is empty"),
        (None, "mine.pem", "empty.pem", "key", r"empty\.pem is empty"),
        ("missing.pem", None, None, "ca", r"cannot read .*missing\.pem"),
    ],
)
@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_errors_name_the_bad_file(
    api: Any,
    files: Path,
    ca: str | None,
    cert: str | None,
    key: str | None,
    setting: str,
    problem: str,
) -> None:
    given = {"ca": ca, "cert": cert, "key": key}
    tls = {name: files / file for name, file in given.items() if file is not None}
    with pytest.raises(ConfigError, match=problem) as caught:
        api("10.0.0.1", **tls)
    assert caught.value.field == setting


def test_a_file_that_is_not_pem_is_rejected(files: Path) -> None:
    whole = (files / "mine.pem").read_bytes()
    (files / "mine.der").write_bytes(ssl.PEM_cert_to_DER_cert(whole.decode()))
    cut_off, garbled = whole[:-40], whole.replace(b"\nMII", b"\nAII")
    for given, problem in [
        (files / "mine.der", "is binary"),
        (b"garbage", "the bytes value contains no PEM certificate"),
        (cut_off, "contains no PEM certificate"),
        (whole + garbled, "certificate 2 cannot be decoded"),
    ]:
        with pytest.raises(ConfigError, match=problem):
            read_certificates(Tls(ca=given))


@pytest.mark.parametrize("form", ["PKCS8", "TraditionalOpenSSL"])
def test_an_encrypted_key(files: Path, form: str) -> None:
    key = serialization.load_pem_private_key((files / "mine.key").read_bytes(), None)
    encrypted = key.private_bytes(
        serialization.Encoding.PEM,
        getattr(serialization.PrivateFormat, form),
        serialization.BestAvailableEncryption(b"x"),
    )
    (files / "locked.key").write_bytes(encrypted)
    with pytest.raises(ConfigError, match=r"key: .*locked\.key is encrypted"):
        read_certificates(Tls(cert=files / "mine.pem", key=files / "locked.key"))


def test_a_damaged_key_is_not_shown(files: Path) -> None:
    key = (files / "mine.key").read_bytes().replace(b"\nMI", b"\nAI")
    with pytest.raises(ConfigError, match="the key cannot be decoded") as caught:
        read_certificates(Tls(cert=files / "mine.pem", key=key))
    assert key.splitlines()[1].decode() not in str(caught.value)


def test_a_certificate_chain_is_read(files: Path) -> None:
    """TLS requires the client's certificate to come first."""
    mine, authority = ((files / f"{name}.pem").read_bytes() for name in ("mine", "authority"))
    key = files / "mine.key"
    assert read_certificates(Tls(cert=mine + authority, key=key)).cert == mine + authority
    with pytest.raises(ConfigError, match=r"cert: .* must start with the certificate that matches"):
        read_certificates(Tls(cert=authority + mine, key=key))


def test_one_file_may_hold_the_certificate_and_the_key(files: Path) -> None:
    both = (files / "mine.key").read_bytes() + (files / "mine.pem").read_bytes()
    read = read_certificates(Tls(cert=both, key=both))
    assert (read.key or b"") + (read.cert or b"") == both


@pytest.mark.parametrize("written", PEM_FORMS.values(), ids=PEM_FORMS)
def test_pem_as_editors_save_it(files: Path, written: Callable[[bytes], bytes]) -> None:
    """grpcio finds no block that follows a byte-order mark or is indented."""
    names = ("authority.pem", "mine.pem", "mine.key")
    ca, cert, key = ((files / name).read_bytes() for name in names)
    read = read_certificates(Tls(ca=written(ca), cert=written(cert), key=written(key)))
    assert (read.ca, read.cert, read.key) == (ca, cert, key)


def test_each_read_sees_the_current_files(tmp_path: Path) -> None:
    first = sign(tmp_path, "mine")
    tls = Tls(cert=first.certificate_file, key=first.key_file)
    before = read_certificates(tls)
    assert read_certificates(tls) == before
    sign(tmp_path, "mine")
    assert read_certificates(tls) != before


def test_no_key_stays_on_the_disk(
    files: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without memfd the temporary file is removed. Without a writable directory, no check runs."""
    monkeypatch.delattr(os, "memfd_create", raising=False)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    fitting = Tls(cert=files / "mine.pem", key=files / "mine.key")
    wrong = Tls(cert=files / "mine.pem", key=files / "other.key")
    assert read_certificates(fitting).cert
    with pytest.raises(ConfigError, match="does not match the certificate"):
        read_certificates(wrong)
    assert not list(tmp_path.iterdir())
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "nowhere"))
    assert read_certificates(wrong).cert


def test_renewed_files_are_used_by_the_next_connection(
    tmp_path: Path, logged: list[dict[str, Any]]
) -> None:
    """While the files do not match each other, the last valid ones are used."""
    mine = sign(tmp_path, "mine")
    endpoint = Endpoint("https://10.0.0.1")
    client = Client([endpoint], cert=mine.certificate_file, key=mine.key_file)
    endpoint_set = client._runtime.endpoint_set
    first = endpoint_set.setup(endpoint)
    old_key = mine.key_file.read_bytes()
    renewed = sign(tmp_path, "mine")
    new_key = renewed.key_file.read_bytes()
    renewed.key_file.write_bytes(old_key)  # the certificate is rotated, but not yet its key
    assert endpoint_set.setup(endpoint) is first
    assert [(line["event"], line["endpoint"]) for line in logged] == [
        ("certificates_kept", "https://10.0.0.1:2379")
    ]
    renewed.key_file.write_bytes(new_key)
    assert endpoint_set.setup(endpoint) is not first
