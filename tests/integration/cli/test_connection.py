"""Connections that fail, and servers whose certificates nobody vouches for."""

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign

pytestmark = pytest.mark.process


@pytest.fixture
def secured(tmp_path):
    """A member with TLS, for a name that is not its address."""
    server = sign(tmp_path, "server", by=sign(tmp_path, "authority"), dns="*.example.org")
    files = (f"--cert-file={server.certificate_file}", f"--key-file={server.key_file}")
    with LocalMember(*files, client_scheme="https") as member:
        yield member


def test_an_unchecked_certificate(secured, capfd):
    server = f"--endpoints=https://{secured.endpoint}"
    assert run([server, "put", "a", "1", "--command-timeout=4s"], "pinwheel") == 1
    refused = capfd.readouterr().err
    assert "certificate" in refused
    assert refused.count("\n") == 1
    for address in (server, f"--endpoints={secured.endpoint}"):
        assert run([address, "--insecure-skip-tls-verify", "put", "a", "1"], "pinwheel") == 0
        assert capfd.readouterr().out == "OK\n"


def test_an_unchecked_certificate_with_client_files_from_powershell(tmp_path, capfd):
    """In TLS 1.2, the handshake that fetches the server's certificate needs the client's."""
    authority = sign(tmp_path, "authority")
    server, mine = sign(tmp_path, "server", authority), sign(tmp_path, "mine", authority)
    for path in (mine.certificate_file, mine.key_file, server.certificate_file, server.key_file):
        path.write_bytes(path.read_text().encode("utf-16"))
    files = (f"--cert-file={server.certificate_file}", f"--key-file={server.key_file}")
    mutual = (f"--trusted-ca-file={authority.certificate_file}", "--tls-max-version=TLS1.2")
    with LocalMember(*files, *mutual, client_scheme="https") as member:
        where = (f"--endpoints=https://{member.endpoint}", "--insecure-skip-tls-verify")
        who = (f"--cert={mine.certificate_file}", f"--key={mine.key_file}")
        assert run([*where, *who, "--command-timeout=30s", "put", "a", "1"], "pinwheel") == 0
    assert capfd.readouterr().out == "OK\n"


def test_a_server_without_tls(etcd_member, capfd):
    """As in etcdctl, the flag selects TLS unless the address says otherwise."""
    for scheme, code in (("", 1), ("http://", 0)):
        server = f"--endpoints={scheme}{etcd_member.endpoint}"
        timeout = "--command-timeout=1s" if code else "--command-timeout=30s"
        words = [server, "--insecure-skip-tls-verify", timeout, "get", "a"]
        assert run(words, "pinwheel") == code


def test_a_member_that_is_down(capfd):
    down = ["--endpoints=https://127.0.0.1:1", "--command-timeout=3s"]
    for more in ([], ["--insecure-skip-tls-verify"]):
        assert run([*down, *more, "get", "a"], "pinwheel") == 1
        told = capfd.readouterr().err
        assert "127.0.0.1:1: Connection refused" in told
        assert told.count("\n") == 1


def test_a_wrong_password(etcd_member, capfd):
    with Client(etcd_member.endpoint) as etcd:
        etcd.auth.add_user("root", "right")
        etcd.auth.grant_role("root", "root")
        etcd.auth.enable()
    server = f"--endpoints={etcd_member.endpoint}"
    for user, code in (("--user=root:right", 0), ("--user=root:wrong", 2)):
        assert run([server, user, "get", "a"], "pinwheel") == code
    told = capfd.readouterr().err
    assert "invalid user ID or password" in told
    assert told.count("\n") == 1
    assert run([server, "--user=root", "--password=right", "auth", "disable"], "pinwheel") == 0
