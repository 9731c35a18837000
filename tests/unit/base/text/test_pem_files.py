"""The client, the server and the console accept the same forms of a PEM file."""

import os
import re
import ssl
import tempfile
from contextlib import suppress

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import Tls
from etcd_pinwheel.base.text.pem_files import Pem, PemError, check_key_pair, trust
from etcd_pinwheel.client.transport.certificates import read_certificates
from etcd_pinwheel.server_stub.auth.jwt_tokens import SignedTokens
from etcd_pinwheel.server_stub.auth.user import User
from etcd_pinwheel.server_stub.client_certificates import RevocationList
from etcd_pinwheel.server_stub.config import JwtSettings, PeerTlsSettings, TlsSettings
from etcd_pinwheel.server_stub.tls import TlsError, client_port, peer_tls
from tests.support.certificates import PEM_FORMS, sign
from tests.support.plugins.skips import not_applicable
from tests.support.server_stub.inprocess.revocations import revocation_list

every_form = pytest.mark.parametrize("form", PEM_FORMS.values(), ids=PEM_FORMS)


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return sign(tmp_path_factory.mktemp("pems"), "authority")


@pytest.fixture
def member(tmp_path, authority):
    return sign(tmp_path, "member", authority)


def handshake(client, server):
    """Connect two contexts in memory, and return the certificate that the server sees."""
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    dialing = client.wrap_bio(down, up, server_hostname="127.0.0.1")
    accepting = server.wrap_bio(up, down, server_side=True)
    for side in (dialing, accepting) * 3:
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    return accepting.getpeercert(binary_form=True)


@not_applicable(os.name == "nt" or not os.path.isdir("/dev/fd"), "pipes have no path")
@every_form
def test_client_and_peer_ports(tmp_path, authority, member, form):
    ca, cert, key = tmp_path / "ca.pem", member.certificate_file, member.key_file
    expected = read_certificates(Tls(ca=authority.certificate_file, cert=cert, key=key))
    for path, data in ((ca, expected.ca), (cert, expected.cert), (key, expected.key)):
        path.write_bytes(form(data))
    assert read_certificates(Tls(ca=ca, cert=cert, key=key)) == expected
    files = {"cert_file": cert, "key_file": key, "trusted_ca_file": ca}
    peers, (loaded, _) = peer_tls(PeerTlsSettings(**files)), client_port(TlsSettings(**files))
    for server in (peers.server, loaded.context, loaded.make()):  # a reload calls make()
        assert handshake(peers.client, server) == member.certificate.public_bytes(Encoding.DER)


@every_form
def test_jwt_keys(tmp_path, member, form):
    public_key = member.key.public_key().public_bytes(
        Encoding.PEM, PublicFormat.SubjectPublicKeyInfo
    )
    member.key_file.write_bytes(form(member.key_file.read_bytes()))
    for public in (public_key, member.certificate_file.read_bytes()):
        (tmp_path / "public").write_bytes(form(public))
        files = {"private_key_file": member.key_file, "public_key_file": tmp_path / "public"}
        assert SignedTokens(JwtSettings(sign_method="ES256", **files)).sign(User("alice", 1))


@every_form
def test_every_revocation_list_in_a_file_applies(tmp_path, authority, form):
    lists = [revocation_list(authority, serial, encoding=Encoding.PEM) for serial in (5, 7)]
    (tmp_path / "crl").write_bytes(form(b"".join(lists)))
    revoked = RevocationList(tmp_path / "crl")
    assert [serial for serial in range(10) if revoked.has(serial)] == [5, 7]


def test_commented_out_certificate_is_not_trusted(authority, member):
    kept, dropped = authority.certificate_file.read_bytes(), member.certificate_file.read_bytes()
    for comment in (b"#" + dropped, re.sub(rb"(?m)^(?=.)", b"# ", dropped)):
        assert read_certificates(Tls(ca=comment + kept)).ca == kept


def test_trusted_certificate_label(authority):
    """``openssl x509 -trustout`` writes this label, and so do some system CA bundles."""
    labeled = authority.certificate_file.read_bytes().replace(b" CERT", b" TRUSTED CERT")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    trust(context, read_certificates(Tls(ca=labeled)).ca)
    assert context.cert_store_stats()["x509_ca"] == 1


def test_server_rejects_a_half_written_chain(authority, member):
    half = authority.certificate_file.read_bytes()[:200]
    member.certificate_file.write_bytes(member.certificate_file.read_bytes() + half)
    with pytest.raises(TlsError, match=r"--cert-file: .*member\.pem is truncated"):
        client_port(TlsSettings(cert_file=member.certificate_file, key_file=member.key_file))


def test_server_needs_no_temporary_file(tmp_path, authority, member, monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "read-only"))
    files = {"cert_file": member.certificate_file, "key_file": member.key_file}
    peers = peer_tls(PeerTlsSettings(**files, trusted_ca_file=authority.certificate_file))
    assert handshake(peers.client, peers.server)


@given(st.integers(0, 900), st.integers(0, 80), st.binary(max_size=8))
def test_damaged_file_is_accepted_or_rejected_by_name(authority, at, removed, inserted):
    whole = b"".join(authority.pems)
    pem = Pem.parse("cert", "both.pem", whole[:at] + inserted + whole[at + removed :])
    try:
        check_key_pair(pem, pem)
    except PemError as error:
        message = str(error)
    else:
        return
    assert message.startswith("cert: both.pem ")
    assert whole.splitlines()[1].decode() not in message
