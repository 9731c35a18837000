"""Flag validation and startup errors of ``pinwheel console``."""

import socket
import sys

import pytest

from etcd_pinwheel.base.extras import install
from etcd_pinwheel.cli.exits import Failure
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.cli.tools.console import command
from etcd_pinwheel.cli.tools.console.server import listen
from tests.support.certificates import sign


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ("--listen 0.0.0.0", "--listen requires --https-cert and --https-key"),
        ("--https-cert a.pem --https-key b.pem", "require --listen"),
        ("--listen 0.0.0.0 --https-cert a.pem --https-key b.pem", "--allowed-host"),
        ("--listen 127.0.0.1 --https-cert a.pem --https-key b.pem", "a.pem: No such file"),
        ("--demo --listen 127.0.0.1 --https-cert a.pem --https-key b.pem", "cannot be combined"),
        ("--demo --endpoints 10.0.0.1:2379", "remove --endpoints"),
        ("-w fields", "must be simple, table or json"),
    ],
)
def test_invalid_flags_are_rejected(capfd, flags, message):
    assert run(["console", *flags.split()], "pinwheel") != 0
    assert message in capfd.readouterr().err


def test_the_demo_rejects_a_cluster_flag_before_the_command(capfd, monkeypatch):
    monkeypatch.setattr(command, "_serve_demo", lambda *_: None)
    assert run(["--endpoints=127.0.0.1:1", "console", "--demo"], "pinwheel") == 128
    assert "remove --endpoints" in capfd.readouterr().err


def test_an_unknown_listen_host_is_not_blamed_on_the_port(monkeypatch):
    def bind(*_):
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(socket.socket, "bind", bind)
    with pytest.raises(Failure, match="port 2378: Name or service not known; set --listen"):
        listen("localhost", None)


def test_a_port_in_use(capfd):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert run(["console", f"--port={port}"], "pinwheel") == 1
    message = f"cannot listen on 127.0.0.1, port {port}: Address already in use; choose another"
    assert message in capfd.readouterr().err


@pytest.mark.parametrize("missing", ["pydantic", "starlette", "uvicorn"])
def test_a_missing_extra(capfd, monkeypatch, missing):
    monkeypatch.setitem(sys.modules, missing, None)
    assert run(["console"], "pinwheel") == 1
    assert f"requires {missing}: {install('console')}" in capfd.readouterr().err


def test_remote_access_requires_authentication(capfd, etcd_member, tmp_path):
    """Without it, anyone who reaches the console would have full access."""
    signed = sign(tmp_path, "shop.example")
    tls = [f"--https-cert={signed.certificate_file}", f"--https-key={signed.key_file}"]
    where = ["--listen=127.0.0.1", f"--endpoints={etcd_member.endpoint}"]
    assert run(["console", *where, *tls], "pinwheel") == 1
    assert "requires authentication" in capfd.readouterr().err
    assert run(["console", *where, tls[0], f"--https-key={tls[0][13:]}"], "pinwheel") == 1
    assert "must contain a private key; got a certificate" in capfd.readouterr().err
