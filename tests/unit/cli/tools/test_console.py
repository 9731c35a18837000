"""``pinwheel console`` as a process."""

from __future__ import annotations

import socket
import sys

import pytest

from etcd_pinwheel.cli.program import run
from etcd_pinwheel.extras import install
from tests.support.certificates import sign


@pytest.mark.parametrize(
    ("flags", "complaint"),
    [
        ("--listen 0.0.0.0", "--https-cert and --https-key are needed"),
        ("--https-cert a.pem --https-key b.pem", "add --listen"),
        ("--listen 0.0.0.0 --https-cert a.pem --https-key b.pem", "--allowed-host"),
        ("--listen 127.0.0.1 --https-cert a.pem --https-key b.pem", "a.pem: No such file"),
        ("--demo --listen 127.0.0.1 --https-cert a.pem --https-key b.pem", "it has no users"),
        ("--demo --endpoints 10.0.0.1:2379", "leave out --endpoints"),
        ("-w fields", "must be simple, table or json"),
    ],
)
def test_flags_that_do_not_fit(capfd, flags, complaint):
    assert run(["console", *flags.split()], "pinwheel") != 0
    assert complaint in capfd.readouterr().err


def test_a_port_in_use(capfd):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert run(["console", f"--port={port}"], "pinwheel") == 1
    told = f"cannot listen at 127.0.0.1, port {port}: Address already in use; --port chooses"
    assert told in capfd.readouterr().err


@pytest.mark.parametrize("missing", ["pydantic", "starlette", "uvicorn"])
def test_a_missing_extra(capfd, monkeypatch, missing):
    monkeypatch.setitem(sys.modules, missing, None)
    assert run(["console"], "pinwheel") == 1
    assert f"{missing} is missing: {install('console')}" in capfd.readouterr().err


def test_other_machines_need_users(capfd, etcd_member, tmp_path):
    """Whoever reaches a console could do everything otherwise."""
    signed = sign(tmp_path, "shop.example")
    tls = [f"--https-cert={signed.certificate_file}", f"--https-key={signed.key_file}"]
    where = ["--listen=127.0.0.1", f"--endpoints={etcd_member.endpoint}"]
    assert run(["console", *where, *tls], "pinwheel") == 1
    assert "no authentication" in capfd.readouterr().err
    assert run(["console", *where, tls[0], f"--https-key={tls[0][13:]}"], "pinwheel") == 1
    assert "must contain a private key; got a certificate" in capfd.readouterr().err
