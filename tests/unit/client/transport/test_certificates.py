"""Loading of real-world PEM files: usable ones are accepted, and errors name the bad file."""

import base64
import os
import ssl
import sys
import tempfile
import traceback
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from etcd_pinwheel import AsyncClient, Client, ConfigError, Endpoint, Tls
from etcd_pinwheel.base.text import pem_files
from etcd_pinwheel.client.transport.certificates import read_certificates
from tests.support.certificates import PEM_FORMS, sign
from tests.support.plugins.skips import not_applicable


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


def encrypted_key(files, form):
    key = serialization.load_pem_private_key((files / "mine.key").read_bytes(), None)
    return key.private_bytes(
        serialization.Encoding.PEM,
        getattr(serialization.PrivateFormat, form),
        serialization.BestAvailableEncryption("sésame".encode()),
    )


@pytest.mark.parametrize("form", ["PKCS8", "TraditionalOpenSSL"])
@pytest.mark.parametrize("written", [bytes, *PEM_FORMS.values()], ids=["clean", *PEM_FORMS])
def test_an_encrypted_key_is_decrypted_for_both_transports(files, form, written):
    key = written(encrypted_key(files, form))
    read = read_certificates(Tls(cert=files / "mine.pem", key=key, key_password="sésame"))
    read.load_key_pair(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    assert read.decrypted_key() == (files / "mine.key").read_bytes()


@pytest.mark.parametrize("form", ["PKCS8", "TraditionalOpenSSL"])
@pytest.mark.parametrize(
    ("password", "problem"),
    [
        (None, "is encrypted; set key_password"),
        ("hunter2", "cannot be decrypted; check key_password"),
        ("hunter2" * 1000, "cannot be decrypted; check key_password"),
    ],
    ids=["none", "wrong", "long"],
)
def test_an_encrypted_key_needs_its_password(files, form, password, problem):
    (files / "locked.key").write_bytes(encrypted_key(files, form))
    with pytest.raises(ConfigError, match=rf"^key: .*locked\.key {problem}$"):
        Client("10.0.0.1", cert=files / "mine.pem", key=files / "locked.key", key_password=password)


def test_the_clients_key_password_serves_every_key_and_does_not_enable_tls(files, monkeypatch):
    monkeypatch.setenv("ETCD_PINWHEEL_KEY_PASSWORD", "sésame")
    locked = Tls(cert=files / "mine.pem", key=encrypted_key(files, "PKCS8"))
    plain = Tls(cert=files / "mine.pem", key=files / "mine.key")
    client = Client([Endpoint("a", locked), Endpoint("b", plain), "c"])
    assert [each.secure for each in client.config.endpoints] == [True, True, False]


def test_only_grpcio_needs_cryptography_for_an_encrypted_key(files, monkeypatch):
    tls = Tls(cert=files / "mine.pem", key=encrypted_key(files, "PKCS8"), key_password="sésame")
    monkeypatch.setitem(sys.modules, "cryptography.exceptions", None)
    read_certificates(tls).load_key_pair(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    with pytest.raises(ConfigError, match=r"^key_password: requires cryptography .* install "):
        Client([Endpoint("a", tls)], transport="grpcio")


@pytest.mark.parametrize("line_end", ["\n", "\r\n", " ", "\\n", "\\r\\n"])
def test_variables_may_hold_pem_text(files, monkeypatch, line_end):
    paths = {"ca": files / "authority.pem", "cert": files / "mine.pem", "key": files / "mine.key"}
    for name, path in paths.items():
        text = path.read_text().replace("\n", line_end)
        monkeypatch.setenv(f"ETCD_PINWHEEL_{name.upper()}", text)
    config = Client("10.0.0.1").config
    assert read_certificates(config.tls_of(config.endpoints[0])) == read_certificates(Tls(**paths))


@pytest.mark.parametrize(
    ("damage", "problem"),
    [
        (lambda key: key.partition("\n")[2], "contains no PEM private key"),
        (lambda key: "".join(key.splitlines()[1:-1]), "contains no PEM private key"),
        (lambda key: key[:-30], "contains no PEM private key"),
        (lambda key: base64.b64encode(key.encode()).decode(), "is PEM in base64"),
    ],
)
def test_damaged_key_text_is_not_shown_as_a_path(files, damage, problem):
    text = damage((files / "mine.key").read_text())
    with pytest.raises(ConfigError, match=f"^key: the text {problem}") as caught:
        Client("10.0.0.1", cert=files / "mine.pem", key=text)
    assert text[40:60] not in "".join(traceback.format_exception(caught.value))


@not_applicable(os.name == "nt", "Windows uses grpcio, which has other limits")
def test_every_failure_of_the_ssl_module_is_a_config_error(files, tmp_path, monkeypatch):
    def rejected(**settings):
        with pytest.raises(ConfigError) as caught:
            Client("https://10.0.0.1", transport="http2", **settings)
        return str(caught.value)

    weak = sign(tmp_path, "weak", key=rsa.generate_private_key(65537, 1024))
    assert "cert: is too weak" in rejected(cert=weak.certificate_file, key=weak.key_file)
    for name in (".example", "a..b", "a\0b", "x" * 300):
        assert "server_name: must be a host name" in rejected(server_name=name)
    assert "exceeds the limit" in rejected(ca="/dev/zero")
    for roots in (tmp_path / "missing.pem", files / "empty.pem"):
        monkeypatch.setenv("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", str(roots))
        assert f"ROOTS_FILE_PATH: cannot load {roots}" in rejected()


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


@pytest.fixture
def written(monkeypatch):
    """The contents of the temporary files, on a Python without memory files."""
    contents, original = [], pem_files._temporary_file
    monkeypatch.delattr(os, "memfd_create", raising=False)
    monkeypatch.setattr(
        pem_files, "_temporary_file", lambda data: contents.append(data) or original(data)
    )
    return contents


def load(cert, key, password=None):
    read = read_certificates(Tls(cert=cert, key=key, key_password=password))
    read.load_key_pair(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))


@not_applicable(os.name == "nt" or not os.path.isdir("/dev/fd"), "pipes have no path")
def test_key_text_goes_through_a_pipe(files, tmp_path, written):
    cert, key, other = (files / name for name in ("mine.pem", "mine.key", "other.key"))
    (tmp_path / "wide.key").write_bytes(PEM_FORMS["UTF-16"](key.read_bytes()))
    load(cert, tmp_path / "wide.key")
    load(cert.read_text(), key.read_text())
    load(cert, encrypted_key(files, "PKCS8"), "sésame")
    with pytest.raises(ConfigError, match="does not match the certificate"):
        load(cert, other.read_text())
    with pytest.raises(ConfigError, match="cannot be decrypted; check key_password"):
        load(cert, encrypted_key(files, "PKCS8"), "hunter2")
    with pytest.raises(ConfigError, match="reorder the chain"):
        load((files / "authority.pem").read_text() + cert.read_text(), key.read_text())
    assert written == []


def test_without_pipes_a_key_file_is_still_not_copied(files, tmp_path, written, monkeypatch):
    """As on Windows."""
    monkeypatch.setattr(pem_files, "pipe_file", lambda _: nullcontext())
    cert, key, saved = files / "mine.pem", files / "mine.key", tmp_path / "saved.key"
    for form in ("CRLF", "BOM", "comment in Latin-1"):
        saved.write_bytes(PEM_FORMS[form](key.read_bytes() + cert.read_bytes()))
        load(saved, saved)
    saved.write_bytes(encrypted_key(files, "TraditionalOpenSSL"))
    load(cert, saved, "sésame")
    with pytest.raises(ConfigError, match="does not match the certificate"):
        load(cert, files / "other.key")
    saved.write_bytes(PEM_FORMS["UTF-16"](key.read_bytes()))
    assert read_certificates(Tls(cert=cert, key=saved)).key == key.read_bytes()  # for grpcio
    with pytest.raises(ConfigError, match=r"saved\.key; save it as ASCII"):
        load(cert, saved)
    assert b"PRIVATE KEY" not in b"".join(written)

    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "read-only"))
    load(cert, key)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    load(cert, key.read_text())
    assert list(tmp_path.iterdir()) == [saved]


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
