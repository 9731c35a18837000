"""The addresses that instances register."""

from typing import Any

import pytest

from etcd_pinwheel import InvalidArgument
from etcd_pinwheel.client.aio.recipes import registration as registration_of_aio
from etcd_pinwheel.client.recipes.discovery.address import host_towards, own_host, split_address
from etcd_pinwheel.client.sync.recipes import registration


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("10.0.0.7:80", ("10.0.0.7", "80")),
        ("web.example.org:80", ("web.example.org", "80")),
        ("[::1]:80", ("[::1]", "80")),
        (":80", ("", "80")),
        ("0.0.0.0:80", ("", "80")),
        ("[::]:80", ("", "80")),
    ],
)
def test_hosts_and_ports(address: str, expected: tuple[str, str]) -> None:
    assert split_address(address) == expected


@pytest.mark.parametrize(
    ("address", "advice"),
    [
        ("10.0.0.7 172.17.0.1 :80", "'10.0.0.7:80'"),  # what `hostname -I` prints
        ("10.0.0.7\n:80", "'10.0.0.7:80'"),
        (" 10.0.0.7:80\n", "'10.0.0.7:80'"),
        ("10.0.0.7:80,10.0.0.8:80", "'10.0.0.7:80'"),
        ("http://10.0.0.7:80/web", "'10.0.0.7:80'"),
        ("http://[::1]:80", "'[::1]:80'"),
        ("::1:80", "[::1]:80"),
        *((wrong, "'10.0.0.7:8080'") for wrong in ("web", "web:", "web:http", "web:0", "a:99999")),
        *((wrong, "'10.0.0.7:8080'") for wrong in ("", ":", "http://web/", "me@web:80", "[x]:80")),
        *(
            (wrong, "'10.0.0.7:8080', or ':8080' for")
            for wrong in ("8080", ":99999", "fe80::1", 80)
        ),
        (":8080 ", "as ':8080'; got"),
        ("http://::1:80", "as '[::1]:80'; got"),
    ],
)
def test_invalid_addresses_are_rejected_with_a_suggestion(address: Any, advice: str) -> None:
    with pytest.raises(InvalidArgument) as rejected:
        split_address(address)
    assert advice in str(rejected.value)


@pytest.mark.parametrize(
    ("routes", "expected"),
    [
        ([], None),
        ([None, "10.0.0.2"], "10.0.0.2"),
        (["127.0.0.1", "10.0.0.2"], "10.0.0.2"),
        (["[::1]", "[fe80::1]", "[fd00::1]"], "[fd00::1]"),
        (["127.0.0.1", None], "127.0.0.1"),
        (["10.0.0.2", "10.1.0.2"], "10.0.0.2"),
    ],
)
def test_externally_reachable_address_is_preferred(
    routes: list[str | None], expected: str | None
) -> None:
    """In gliderlabs/registrator#587, the address of the wrong interface was registered."""
    by_url = {f"http://m{number}": route for number, route in enumerate(routes)}
    assert host_towards(by_url, by_url.get) == expected


def test_local_address_is_found_without_sending() -> None:
    assert own_host("http://127.0.0.1:2379") == "127.0.0.1"
    assert own_host("http://name.invalid:2379") is None


@pytest.fixture
def routes(monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """Fake routes: the local address for each URL, defaulting to 127.0.0.1."""
    known: dict[str, str] = {}
    for module in (registration, registration_of_aio):
        monkeypatch.setattr(module, "own_host", lambda url: known.get(url, "127.0.0.1"))
    return known
