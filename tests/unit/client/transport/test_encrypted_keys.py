"""An encrypted key is decrypted once for each version of the files, and not on the event loop."""

import socket
import ssl
import threading
from unittest.mock import patch

import pytest
from cryptography.hazmat.primitives import serialization

from etcd_pinwheel import AsyncClient, Client, ConfigError, NotSent
from etcd_pinwheel.client.transport import certificates
from tests.support.certificates import sign
from tests.support.waiting import eventually_async

both_transports = pytest.mark.parametrize("transport", ["auto", "grpcio"])


def encrypted(key):
    return key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.BestAvailableEncryption(b"sesame"),
    )


def issue(folder):
    """Write a new certificate and its encrypted key, and return the client's settings."""
    mine = sign(folder, "mine")
    mine.key_file.write_bytes(encrypted(mine.key))
    cert, key = mine.certificate_file, mine.key_file
    return {"ca": cert, "cert": cert, "key": key, "key_password": "sesame"}


@pytest.fixture
def decryptions(monkeypatch):
    """The thread of each decryption, by either library."""
    threads = []

    def record(owner, name):
        original = getattr(owner, name)

        def recording(*arguments, **options):
            threads.append(threading.current_thread())
            return original(*arguments, **options)

        monkeypatch.setattr(owner, name, recording)

    record(ssl.SSLContext, "load_cert_chain")
    record(serialization, "load_pem_private_key")
    return threads


@pytest.fixture
def refusing():
    """Three addresses on which no server listens."""
    sockets = [socket.socket() for _ in range(3)]
    for each in sockets:
        each.bind(("127.0.0.1", 0))
    yield [f"127.0.0.1:{each.getsockname()[1]}" for each in sockets]
    for each in sockets:
        each.close()


@both_transports
def test_only_changed_files_are_decrypted_again(tmp_path, decryptions, logged, transport, refusing):
    settings = issue(tmp_path)
    endpoint_set = Client(refusing, transport=transport, **settings)._runtime.endpoint_set

    def decryptions_to_reconnect():
        decryptions.clear()
        for endpoint in endpoint_set.endpoints * 2:
            endpoint_set.setup(endpoint)
        return len(decryptions)

    assert len(decryptions) == 1
    assert decryptions_to_reconnect() == 0
    old_key = settings["key"].read_bytes()
    new_key = issue(tmp_path)["key"].read_bytes()
    settings["key"].write_bytes(old_key)  # the certificate is rotated, but not yet its key
    assert decryptions_to_reconnect() <= 2  # the second one finds the cause
    assert decryptions_to_reconnect() == 0
    assert all("does not match the certificate" in each["reason"] for each in logged)
    assert logged
    logged.clear()
    settings["key"].write_bytes(new_key)
    assert decryptions_to_reconnect() == 1
    assert logged == []


@both_transports
async def test_the_event_loop_never_decrypts(tmp_path, decryptions, transport, refusing):
    client = AsyncClient(refusing, transport=transport, **issue(tmp_path))
    with pytest.raises(NotSent):
        await client.get("k", timeout=0.01)
    try:
        await eventually_async(lambda: all(client._runtime.endpoint_set.last_setups.values()))
        assert len(decryptions) == 1
        issue(tmp_path)
        await eventually_async(lambda: len(decryptions) > 1)
    finally:
        await client.close()
    assert threading.current_thread() not in decryptions


@both_transports
async def test_entering_a_client_reports_a_wrong_password(tmp_path, transport, refusing):
    client = AsyncClient(refusing, transport=transport, **issue(tmp_path) | {"key_password": "no"})
    with pytest.raises(ConfigError, match=r"mine\.key cannot be decrypted; check key_password"):
        await client.__aenter__()


def test_a_lack_of_file_descriptors_is_not_remembered(tmp_path, refusing, logged):
    endpoint_set = Client(refusing, **issue(tmp_path))._runtime.endpoint_set
    first = endpoint_set.setup(endpoint := endpoint_set.endpoints[0])
    issue(tmp_path)
    with patch.object(certificates, "present", side_effect=OSError(24, "Too many open files")):
        endpoint_set.setup(endpoint)
    logged.clear()
    assert endpoint_set.setup(endpoint) is not first
    assert logged == []
