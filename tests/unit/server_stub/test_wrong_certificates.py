"""Certificates that cannot be used are refused with the file that is wrong."""

from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.config import TlsSettings
from etcd_pinwheel.server_stub.tls import TlsError, client_port
from tests.support.certificates import sign


@pytest.mark.parametrize(
    ("certificate", "key", "reason"),
    [
        ("server.key", "server.pem", "cert-file: .*server.key contains the key and .*; swap"),
        ("server.pem", "server.pem", "key-file: .*server.pem must contain a private key"),
        ("half.pem", "server.key", "cert-file: .*half.pem is truncated"),
        ("server.pem", "none.key", "key-file: .*none.key: No such file or directory"),
        ("none.pem", "server.key", "cert-file: .*none.pem: No such file or directory"),
        ("server.pem", "other.key", "key-file: .*other.key does not match .*server.pem"),
    ],
)
def test_the_wrong_file_is_named(tmp_path: Path, certificate: str, key: str, reason: str) -> None:
    server = sign(tmp_path, "server")
    sign(tmp_path, "other")
    (tmp_path / "half.pem").write_bytes(server.certificate_file.read_bytes()[:300])
    tls = TlsSettings(cert_file=tmp_path / certificate, key_file=tmp_path / key)
    with pytest.raises(TlsError, match=f"cannot use --{reason}"):
        client_port(tls)
