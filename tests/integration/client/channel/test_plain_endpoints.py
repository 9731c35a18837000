"""An endpoint without a scheme, against a member that uses TLS."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import Signed, sign
from tests.support.plugins.servers import BINARIES, QUICK


@pytest.fixture
def secured(server_kind: str, tmp_path: Path) -> Iterator[tuple[LocalMember, Signed]]:
    """A member that speaks TLS, and the authority that its certificate is of."""
    authority = sign(tmp_path, "authority")
    own = sign(tmp_path, "member", authority)
    files = (f"--cert-file={own.certificate_file}", f"--key-file={own.key_file}")
    with LocalMember(QUICK, *files, binary=BINARIES[server_kind], client_scheme="https") as member:
        yield member, authority


@pytest.mark.process
def test_an_endpoint_without_a_scheme_reaches_a_tls_member(
    secured: tuple[LocalMember, Signed], connect: Callable[..., Any], tmp_path: Path
) -> None:
    member, authority = secured
    address = member.endpoint.removeprefix("https://")
    etcd = connect(address, ca=authority.certificate_file)
    etcd.put("k", "v")
    assert list(etcd.endpoints) == [f"https://{address}"]
    for name in (address, f"https://{address}"):
        assert etcd.maintenance.status(name).version
        assert etcd.maintenance.snapshot(tmp_path / "backup.db", endpoint=name).size_bytes
