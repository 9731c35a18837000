"""``pinwheel console`` as a process."""

import json
import signal
import stat
from functools import partial
from pathlib import Path

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local.cluster import LocalCluster
from tests.support.certificates import sign
from tests.support.cli.running_console import console
from tests.support.waiting import eventually

UNREACHABLE = "http://127.0.0.1:1"


@pytest.mark.sampled(cases=1)
@pytest.mark.process
@pytest.mark.parametrize(("number", "code"), [("SIGINT", -signal.SIGINT), ("SIGTERM", 143)])
def test_a_signal_stops_the_console_while_a_page_is_open(etcd_member, tmp_path, number, code):
    flags = ("--endpoints", etcd_member.endpoint)
    with console(*flags, XDG_STATE_HOME=str(tmp_path)) as running:
        running.enter()
        page = running.ask("/api/keys/live")
        assert json.loads(page.readline().removeprefix(b"data: "))["view"]
        running.process.send_signal(getattr(signal, number))
        assert running.process.wait(30) == code
        assert not running.process.stderr.read().strip()


@pytest.mark.process
def test_the_page_reports_an_unreachable_cluster(tmp_path):
    with console(
        "--endpoints", UNREACHABLE, "--command-timeout=3s", XDG_STATE_HOME=str(tmp_path)
    ) as running:
        running.enter()
        response = json.load(running.ask("/api/keys"))
        assert response["trouble"]["kind"] == "away"
        assert response["trouble"]["text"] == "127.0.0.1:1: Connection refused"


@pytest.mark.process
def test_the_redirect_page_is_private_and_temporary(tmp_path):
    browser, seen = tmp_path / "browser", tmp_path / "seen"
    browser.write_text(f'#!/bin/sh\necho "$@" > {seen}.part; mv {seen}.part {seen}\n')
    browser.chmod(0o700)
    with console("--endpoints", UNREACHABLE, BROWSER=str(browser), TMPDIR=str(tmp_path)) as running:
        eventually(lambda: seen.exists() or running.process.poll() is not None, 120)
        assert running.process.poll() is None
        page = Path(seen.read_text().strip().removeprefix("file://"))
        assert running.address in page.read_text()
        assert stat.S_IMODE(page.parent.stat().st_mode) == 0o700
        running.process.terminate()
        running.process.wait(30)
        assert not page.exists()


@pytest.mark.process
def test_remote_users_must_log_in(tmp_path):
    signed = sign(tmp_path, "console")
    signed.key_file.write_bytes(signed.key_file.read_text().encode("utf-16"))  # as in PowerShell
    tls = (f"--https-cert={signed.certificate_file}", f"--https-key={signed.key_file}")
    with LocalCluster("--bcrypt-cost=4", size=1) as cluster:
        with Client(cluster.endpoints) as etcd:
            etcd.auth.add_user("root", "secret")
            etcd.auth.grant_role("root", "root")
            etcd.auth.enable()
        flags = ("--user=root:secret", f"--endpoints={cluster.endpoints[0]}")
        with console("--listen=127.0.0.1", *tls, *flags, XDG_STATE_HOME=str(tmp_path)) as running:
            ask = partial(running.ask, trust=signed.certificate_file)
            assert running.address.startswith("https://127.0.0.1:")
            assert ask("/api/console").status == 401
            assert ask("/api/login", {"user": "root", "password": "guess"}).status == 401
            assert ask("/api/login", {"user": "root", "password": "secret"}).status == 204
            assert json.load(ask("/api/console"))["user"] == "root"
