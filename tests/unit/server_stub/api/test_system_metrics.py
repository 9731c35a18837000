"""Metrics that come from files of Linux, where a sandbox may have less in them."""

from pathlib import Path

import pytest

from etcd_pinwheel.server_stub import system

HEAD, NUMBERS = "IpExt: InNoRoutes InOctets OutOctets", "IpExt: 0 12 34"


@pytest.mark.parametrize(
    ("lines", "octets"),
    [
        (["TcpExt: A", "TcpExt: 1", HEAD, NUMBERS], (12, 34)),
        (["TcpExt: A", "TcpExt: 1"], ()),
        ([HEAD], ()),
        (["IpExt: InNoRoutes", "IpExt: 0"], ()),
        (None, ()),
    ],
)
def test_network_traffic_is_reported(
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    lines: list[str] | None,
    octets: tuple[int, ...],
) -> None:
    file = tmp_path / "netstat"
    if lines is not None:
        file.write_text("\n".join(lines))
    monkeypatch.setattr(system, "_NETSTAT", file)
    assert system.network_bytes() == octets
