"""A rotated certificate and its encrypted key serve the next connection."""

import pytest
from cryptography.hazmat.primitives import serialization

from etcd_pinwheel import AsyncClient, Client, PermissionDenied
from etcd_pinwheel.testing import LocalMember
from tests.support.certificates import sign

pytestmark = pytest.mark.parametrize("transport", ["auto", "grpcio"])


class Site:
    """A server that takes users from certificates, and the files of one client."""

    def __init__(self, folder):
        self._folder = folder
        self._ca = ca = sign(folder, "ca")
        server = sign(folder, "server", ca)
        files = f"--cert-file={server.certificate_file}", f"--key-file={server.key_file}"
        flags = *files, f"--trusted-ca-file={ca.certificate_file}", "--client-cert-auth"
        self.member = LocalMember(*flags, client_scheme="https")
        own = {"cert": folder / "own.pem", "key": folder / "own.key", "key_password": "sesame"}
        self.settings = {"ca": ca.certificate_file, "timeout": 60, **own}

    def issue(self, user):
        signed = sign(self._folder, user, self._ca)
        key = signed.key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.BestAvailableEncryption(b"sesame"),
        )
        self.settings["cert"].write_bytes(signed.certificate_file.read_bytes())
        self.settings["key"].write_bytes(key)


@pytest.fixture
def site(tmp_path):
    site = Site(tmp_path)
    site.issue("root")
    with site.member:
        with Client(site.member.client_url, **site.settings) as etcd:
            etcd.auth.add_user("root")
            etcd.auth.grant_role("root", "root")
            etcd.auth.enable()
        yield site


def test_the_blocking_client(site, transport):
    with Client(site.member.client_url, transport=transport, **site.settings) as etcd:
        etcd.put("k", "v")
        site.issue("stranger")
        site.member.restart()
        with pytest.raises(PermissionDenied):
            etcd.get("k")


async def test_the_asyncio_client(site, transport):
    etcd = AsyncClient(site.member.client_url, transport=transport, **site.settings)
    try:
        await etcd.put("k", "v")  # without `async with`, the first connection awaits the key
        site.issue("stranger")
        site.member.restart()
        with pytest.raises(PermissionDenied):
            await etcd.get("k")
    finally:
        await etcd.close()
