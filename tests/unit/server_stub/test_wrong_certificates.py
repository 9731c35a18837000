"""Certificates that cannot be used are refused with the file that is wrong."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.config import TlsSettings
from etcd_pinwheel.server_stub.tls import TlsError, client_port
from tests.support.certificates import sign


@pytest.mark.parametrize(
    ("certificate", "key", "reason"),
    [
        ("server.key", "server.pem", "server.key does not contain a complete PEM certificate"),
        ("server.pem", "server.pem", "server.pem does not contain a complete PEM private key"),
        ("half.pem", "server.key", "half.pem does not contain a complete PEM certificate"),
        ("server.pem", "none.key", "none.key: No such file or directory"),
        ("none.pem", "server.key", "none.pem: No such file or directory"),
        ("server.pem", "other.key", "key values mismatch"),
    ],
)
def test_the_wrong_file_is_named(tmp_path: Path, certificate: str, key: str, reason: str) -> None:
    server = sign(tmp_path, "server")
    sign(tmp_path, "other")
    (tmp_path / "half.pem").write_bytes(server.certificate_file.read_bytes()[:300])
    tls = TlsSettings(cert_file=tmp_path / certificate, key_file=tmp_path / key)
    with pytest.raises(TlsError, match=f"cannot use --cert-file .*{reason}"):
        client_port(tls)
