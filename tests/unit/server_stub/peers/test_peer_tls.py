"""TLS between members: both need a certificate, and wrong ones are refused."""

import ssl
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509

from etcd_pinwheel.server_stub.client_certificates import CallerRules
from etcd_pinwheel.server_stub.config import PeerTlsSettings
from etcd_pinwheel.server_stub.peers import PeerLimits, PeerUnreachable, fetch_cluster
from etcd_pinwheel.server_stub.tls import PeerTls, TlsError, peer_tls
from tests.support.certificates import Signed, sign
from tests.support.server_stub.peers import A, B, C, append, heartbeat, snapshot
from tests.support.waiting import eventually_async


def reasons(caplog: pytest.LogCaptureFixture) -> str:
    return "\n".join(str(vars(record).get("error")) for record in caplog.records)


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("tls")


@pytest.fixture(scope="module")
def authority(files: Path) -> Signed:
    return sign(files, "authority")


@pytest.fixture(scope="module")
def member(files: Path, authority: Signed) -> Signed:
    return sign(files, "member", authority)


@pytest.fixture(scope="module")
def foreign(files: Path) -> Signed:
    """Signed by another authority."""
    return sign(files, "foreign", sign(files, "elsewhere"))


def tls_of(shown: Signed | None, trusted: Signed | None, **settings: Any) -> PeerTls:
    """The TLS of a member that shows ``shown``."""
    return peer_tls(
        PeerTlsSettings(
            cert_file=shown and shown.certificate_file,
            key_file=shown and shown.key_file,
            trusted_ca_file=trusted and trusted.certificate_file,
            **settings,
        )
    )


def contexts(shown: Signed, trusted: Signed) -> dict[str, Any]:
    """The two contexts of a member that shows ``shown``."""
    tls = tls_of(shown, trusted, client_cert_auth=True)
    return {"tls_server": tls.server, "tls_client": tls.client}


@pytest.fixture
def secure(authority: Signed, member: Signed) -> dict[str, Any]:
    return contexts(member, authority)


async def test_everything_works_over_tls(new_member: Any, secure: Any, tmp_path: Path) -> None:
    a, b = (
        await new_member(A, scheme="https", **secure),
        await new_member(B, scheme="https", **secure),
    )
    a.know(b)
    b.know(a)
    await a.connected(B)
    await b.connected(A)
    a.peers.send([heartbeat(A, B), append(A, B)])
    await b.receiver.until(lambda: len(b.receiver.messages) == 2)
    assert await b.peers.ask(A).renew_lease(7, 20) == 8
    path = tmp_path / "copy"
    path.write_bytes(bytes(3 << 20))
    assert await a.peers.send_snapshot(snapshot(A, B), path)
    info = await fetch_cluster([a.url], secure["tls_client"], 20)
    assert [each.id for each in info.members] == [A, B]
    await b.peers.close()
    await a.disconnected(B)


async def test_a_caller_needs_a_certificate(
    new_member: Any,
    secure: Any,
    authority: Signed,
    foreign: Signed,
    caplog: pytest.LogCaptureFixture,
) -> None:
    a = await new_member(A, scheme="https", **secure)
    for tls in (tls_of(None, authority).client, tls_of(foreign, authority).client):
        caplog.clear()
        with pytest.raises(PeerUnreachable):
            await fetch_cluster([a.url], tls, 20)
        await eventually_async(lambda: "rejected connection on peer endpoint" in caplog.text)
        a.peers._context.limited_log._logged.clear()
    assert not a.peers._context.connections


async def test_the_name_on_the_certificate(
    new_member: Any, secure: Any, caplog: pytest.LogCaptureFixture
) -> None:
    a = await new_member(
        A, scheme="https", callers=CallerRules(frozenset({"another name"})), **secure
    )
    b = await new_member(
        B, scheme="https", callers=CallerRules(frozenset({"member", "other"})), **secure
    )
    a.know(b)
    b.know(a)
    await a.connected(B)
    await eventually_async(
        lambda: "unexpected response: 401 the certificate is not accepted" in caplog.text
    )
    assert "the certificate's common name is not allowed" in reasons(caplog)
    assert a.writers(B) == {}
    with pytest.raises(PeerUnreachable, match="401"):
        await b.peers.ask(A).renew_lease(7, 20)
    with pytest.raises(PeerUnreachable, match="401"):
        await fetch_cluster([a.url], secure["tls_client"], 20)


async def test_a_member_that_is_not_at_its_address(
    new_member: Any, files: Path, authority: Signed, secure: Any, caplog: pytest.LogCaptureFixture
) -> None:
    elsewhere = sign(files, "far", authority, address="10.1.2.3")
    a = await new_member(A, scheme="https", **secure)
    b = await new_member(B, scheme="https", **contexts(elsewhere, authority))
    a.know(b)
    await eventually_async(lambda: "IP address mismatch" in caplog.text)
    assert a.peers.connected_since(B) is None


async def test_plain_and_tls_do_not_mix(
    new_member: Any, secure: Any, caplog: pytest.LogCaptureFixture
) -> None:
    limits = PeerLimits(handshake_seconds=20, connect_seconds=20)
    a = await new_member(A, scheme="https", limits=limits, **secure)
    b = await new_member(B, limits=limits, **secure)
    b.peers.set_members({A: [a.url.replace("https", "http")]})
    await eventually_async(lambda: "rejected connection on peer endpoint" in caplog.text)
    a.peers.set_members({B: [b.url.replace("http", "https")]})
    await eventually_async(lambda: "TLS handshake on a plaintext port" in reasons(caplog))
    c = await new_member(C, limits=limits)
    c.peers.set_members({A: [a.url]})
    await eventually_async(lambda: "the URL requires TLS, but TLS is not configured" in caplog.text)
    with pytest.raises(ValueError, match="TLS is not configured"):
        await c.peers.listen(["https://127.0.0.1:0"])


def test_files_that_cannot_be_used_are_named(files: Path, member: Signed, foreign: Signed) -> None:
    missing = files / "missing.pem"
    with pytest.raises(TlsError, match=r"--peer-cert-file: .*missing\.pem"):
        tls_of(replace(member, certificate_file=missing), None)
    with pytest.raises(TlsError, match=r"--peer-key-file: .*foreign\.key"):
        tls_of(replace(member, key_file=foreign.key_file), None)
    for shown in (member, None):
        with pytest.raises(TlsError, match=r"--peer-trusted-ca-file: .*missing\.pem"):
            tls_of(shown, replace(foreign, certificate_file=missing))


def test_minimum_and_maximum_tls_versions_apply(member: Signed) -> None:
    tls = tls_of(member, None, min_version="TLS1.3", max_version="TLS1.3")
    assert tls.server is not None
    assert tls.client is not None
    for context in (tls.server, tls.client):
        assert context.minimum_version == context.maximum_version == ssl.TLSVersion.TLSv1_3
    assert tls.server.verify_mode == ssl.CERT_NONE
    assert tls.client.verify_mode == ssl.CERT_REQUIRED
    assert tls.client.check_hostname


def test_a_configured_authority_is_the_only_one(
    files: Path, member: Signed, authority: Signed, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A certificate that the system trusts is not enough to be a member."""
    public = sign(files, "public")
    monkeypatch.setenv("SSL_CERT_FILE", str(public.certificate_file))
    monkeypatch.setenv("SSL_CERT_DIR", str(files / "none"))
    assert trusted_by(tls_of(member, authority)) == trusted_by(tls_of(None, authority))
    assert trusted_by(tls_of(member, authority)) == {authority.certificate.serial_number}
    assert trusted_by(tls_of(member, None)) == {public.certificate.serial_number}


def trusted_by(tls: PeerTls) -> set[int]:
    """The serial numbers of the authorities that a member trusts when it connects."""
    assert tls.client is not None
    der = tls.client.get_ca_certs(binary_form=True)
    return {x509.load_der_x509_certificate(each).serial_number for each in der}
