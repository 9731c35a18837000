"""Clients with a certificate, on servers that take a user from it or do not."""

import pytest

from etcd_pinwheel import Client, PermissionDenied, Unauthenticated
from etcd_pinwheel.client.channel import certificate_user
from etcd_pinwheel.client.doctor import examine
from etcd_pinwheel.testing import LocalMember
from tests.support.certificates import sign
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

pytestmark = pytest.mark.process


@pytest.fixture
def tls(tmp_path):
    """The settings of a client with root's certificate, which the server uses too."""
    ca = sign(tmp_path, "ca")
    root = sign(tmp_path, "root", ca)
    return {"ca": ca.certificate_file, "cert": root.certificate_file, "key": root.key_file}


def member_with(tls, server_kind, *flags):
    files = f"--cert-file={tls['cert']}", f"--key-file={tls['key']}"
    flags = (*files, f"--trusted-ca-file={tls['ca']}", "--bcrypt-cost=4", *flags)
    return LocalMember(
        *flags, binary=ETCD if server_kind == "etcd" else None, client_scheme="https"
    )


def enable_auth(member, tls):
    with Client(member.client_url, timeout=30, **tls) as etcd:
        for name in ("root", "alice"):
            etcd.auth.add_user(name, "secret")
        etcd.auth.grant_role("root", "root")
        etcd.auth.enable()


def test_a_user_name_replaces_the_certificates_user(server_kind, tls, connect, monkeypatch):
    def is_denied():
        try:
            alice.put("payroll", "2")
        except PermissionDenied:
            return True

    monkeypatch.setattr(certificate_user, "INTERVAL_SECONDS", 0.2)
    with member_with(tls, server_kind, "--client-cert-auth") as member:
        alice = connect(member.client_url, username="alice", password="secret", timeout=30, **tls)
        alice.put("payroll", "1")
        enable_auth(member, tls)
        eventually(is_denied, 30)


def test_a_certificate_that_names_no_user_gets_its_own_advice(server_kind, tls):
    with member_with(tls, server_kind) as member:
        enable_auth(member, tls)
        with Client(member.client_url, timeout=30, **tls) as etcd:
            with pytest.raises(Unauthenticated, match="--client-cert-auth"):
                etcd.get("k")
            with pytest.raises(Unauthenticated, match="--client-cert-auth"), etcd.watch("k"):
                pass
            assert any("--client-cert-auth" in str(each.why) for each in examine(etcd).findings)
