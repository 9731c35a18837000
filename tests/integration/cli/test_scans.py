"""``get`` reads a large range in pages."""

import sys

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.cli.verbs import scans


@pytest.mark.process
@pytest.mark.parametrize("is_terminal", [True, False])
def test_pages_print_the_same_as_one_request(server, capfd, monkeypatch, is_terminal):
    with Client(server.endpoint) as etcd:
        etcd.put_many((f"k/{number}", "v") for number in range(25))
    monkeypatch.setattr(sys.stderr, "isatty", lambda: is_terminal)
    command = ["--endpoints", server.endpoint, "get", "k/", "--prefix", "-w", "json"]
    assert run(command, "pinwheel") == 0
    whole = capfd.readouterr()
    assert not whole.err
    monkeypatch.setattr(scans, "PAGE_KEYS", 10)
    assert run(command, "pinwheel") == 0
    paged = capfd.readouterr()
    assert paged.out == whole.out
    assert ("40% 10 of 25 keys" in paged.err) is is_terminal
