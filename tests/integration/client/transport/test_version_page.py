"""``GET /version`` over each kind of connection."""

from contextlib import closing
from pathlib import Path

import pytest

from etcd_pinwheel import Config
from etcd_pinwheel.client.transport.version_page import read_version
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.client.intermediaries import Tunnel
from tests.support.real_etcds import CURRENT, ETCD

pytestmark = pytest.mark.process


def test_plaintext_and_through_a_proxy() -> None:
    with LocalMember(binary=ETCD) as member, closing(Tunnel()) as tunnel:
        for proxy in (None, f"127.0.0.1:{tunnel.port}"):
            config = Config(endpoints=member.endpoint, proxy=proxy)
            assert read_version(config, config.endpoints[0]) == CURRENT.version
        assert len(tunnel.asked) == 1


def test_the_version_page_is_read_over_mutual_tls(tmp_path: Path) -> None:
    authority = sign(tmp_path, "authority")
    server, client = (sign(tmp_path, name, authority) for name in ("server", "client"))
    flags = (
        f"--cert-file={server.certificate_file}",
        f"--key-file={server.key_file}",
        "--client-cert-auth",
        f"--trusted-ca-file={authority.certificate_file}",
    )
    own = {"cert": client.certificate_file, "key": client.key_file}
    with LocalMember(*flags, binary=ETCD, client_scheme="https") as member:
        config = Config(endpoints=member.client_url, ca=authority.certificate_file, **own)
        assert read_version(config, config.endpoints[0]) == CURRENT.version
