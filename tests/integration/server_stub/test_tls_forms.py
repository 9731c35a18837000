"""Members with TLS in etcd's further forms, and clients that use them."""

from pathlib import Path

import pytest

from etcd_pinwheel import Client, NotSent
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember, LocalMemberError
from tests.support.certificates import Signed, sign
from tests.support.server_stub.inprocess.revocations import revocation_list
from tests.support.waiting import eventually

pytestmark = pytest.mark.process


@pytest.fixture
def authority(tmp_path: Path) -> Signed:
    return sign(tmp_path, "authority")


def test_a_member_generates_its_certificate_once(tmp_path: Path) -> None:
    with LocalMember("--auto-tls", data_dir=tmp_path, client_scheme="https") as member:
        certificate = tmp_path / "data" / "fixtures" / "client" / "cert.pem"
        with Client(member.client_url, ca=certificate) as etcd:
            etcd.put("k", "v")
            member.stop()
            member.start()
            assert etcd.get("k").value == b"v"


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("scheme", ["unix", "unixs"])
def test_a_unix_socket(tmp_path: Path, scheme: str) -> None:
    url = f"{scheme}://{tmp_path}/etcd.sock"
    flags = (f"--listen-client-urls={url}", f"--advertise-client-urls={url}", "--auto-tls")
    certificate = tmp_path / "data" / "fixtures" / "client" / "cert.pem"
    with LocalMember(*flags, data_dir=tmp_path) as member:
        with Client(url, ca=certificate if scheme == "unixs" else None) as etcd:
            etcd.put("k", "v")
        member.stop()
    assert not (tmp_path / "etcd.sock").exists()


def test_a_client_is_revoked_while_the_server_runs(tmp_path: Path, authority: Signed) -> None:
    server, client, other = (sign(tmp_path, name, authority) for name in ("server", "a", "b"))
    revoked = tmp_path / "revoked"
    revoked.write_bytes(revocation_list(authority))
    flags = (
        f"--cert-file={server.certificate_file}",
        f"--key-file={server.key_file}",
        f"--trusted-ca-file={authority.certificate_file}",
        f"--client-crl-file={revoked}",
    )

    def connect(shown: Signed) -> Client:
        files = {"cert": shown.certificate_file, "key": shown.key_file}
        return Client(member.client_url, ca=authority.certificate_file, timeout=30, **files)

    def put(shown: Signed) -> None:
        with connect(shown) as etcd:
            etcd.put("k", "v")

    with LocalMember(*flags, client_scheme="https") as member:
        put(client)
        revoked.write_bytes(revocation_list(authority, client.certificate.serial_number))
        with connect(client) as etcd:
            with pytest.raises(NotSent):
                etcd.put("k", "v", timeout=2)
            eventually(lambda: "the certificate is revoked" in member.output)
        put(other)


@pytest.mark.slow
def test_members_generate_their_peer_certificates() -> None:
    with (
        LocalCluster("--peer-auto-tls", processes=True, peer_scheme="https") as cluster,
        Client(cluster.endpoints) as etcd,
    ):
        etcd.put("k", "v")


@pytest.mark.slow
def test_members_dial_with_a_separate_client_certificate(tmp_path: Path, authority: Signed) -> None:
    """The one for listening is revoked, and its common name is not allowed."""
    listening, calling = (sign(tmp_path, name, authority) for name in ("listening", "calling"))
    revoked = tmp_path / "revoked"
    revoked.write_bytes(revocation_list(authority, listening.certificate.serial_number))
    own = (
        f"--peer-cert-file={listening.certificate_file}",
        f"--peer-key-file={listening.key_file}",
        f"--peer-trusted-ca-file={authority.certificate_file}",
        "--peer-client-cert-auth",
        "--peer-cert-allowed-cn=other,calling",
        f"--peer-crl-file={revoked}",
    )
    separate = (
        f"--peer-client-cert-file={calling.certificate_file}",
        f"--peer-client-key-file={calling.key_file}",
    )
    with LocalCluster(*own, *separate, processes=True, peer_scheme="https") as cluster:
        with Client(cluster.endpoints) as etcd:
            etcd.put("k", "v")
        late = cluster.add_learner(start=False)
        late.flags = own
        with pytest.raises(LocalMemberError, match="cannot fetch cluster info"):
            late.start()


def test_a_caller_without_a_certificate_is_logged(tmp_path: Path, authority: Signed) -> None:
    server = sign(tmp_path, "server", authority)
    flags = (
        f"--cert-file={server.certificate_file}",
        f"--key-file={server.key_file}",
        f"--trusted-ca-file={authority.certificate_file}",
    )
    with (
        LocalMember(*flags, client_scheme="https") as member,
        Client(member.client_url, ca=authority.certificate_file, timeout=1) as etcd,
    ):
        with pytest.raises(NotSent):
            etcd.get("k")
        eventually(lambda: "rejected connection on client endpoint" in member.output)


def test_no_certificate_is_created_in_a_rejected_directory(tmp_path: Path) -> None:
    (tmp_path / "data" / "member.restoring").mkdir(parents=True)
    with pytest.raises(LocalMemberError, match="has not finished"):
        LocalMember("--auto-tls", client_scheme="https", data_dir=tmp_path).start()
    assert [path.name for path in (tmp_path / "data").iterdir()] == ["member.restoring"]
