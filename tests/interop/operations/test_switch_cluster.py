"""A prefix moves to another cluster, and back, while it is written."""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from threading import Event, Thread
from typing import Any

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.examples import EXAMPLES
from tests.support.plugins.servers import empty

pytestmark = pytest.mark.process

EXAMPLE = EXAMPLES / "operations" / "switch_cluster.py"


@pytest.fixture
def other(
    server_kind: str,
    members: Callable[[str], LocalMember],
    sweepers: Callable[[LocalMember], Client],
) -> Iterator[Client]:
    """An empty server of the other make."""
    member = members("bundled" if server_kind == "etcd" else "etcd")
    empty(sweepers(member))
    with Client(member.endpoint) as client:
        yield client


@contextmanager
def writer(etcd: Client) -> Iterator[list[int]]:
    """Write numbered keys, and delete every third one, until the block ends."""
    written: list[int] = []
    stop = Event()

    def write() -> None:
        for number in count():
            etcd.put(f"app/{number}", str(number))
            if number % 3 == 0:
                etcd.delete(f"app/{number}")
            written.append(number)
            if stop.wait(0.01):
                return

    thread = Thread(target=write)
    thread.start()
    try:
        yield written
    finally:
        stop.set()
        thread.join()


def address(etcd: Client) -> str:
    return next(iter(etcd.endpoints))


def program(old: Client, new: Client, *options: str) -> subprocess.Popen[str]:
    command = [sys.executable, "-W", "error", EXAMPLE, address(old), address(new), "app/"]
    pipe: Any = subprocess.PIPE
    return subprocess.Popen(
        [*command, *options], stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True
    )


def read_until_asked(process: subprocess.Popen[str]) -> str:
    """Return what it prints until it waits for Enter."""
    assert process.stdout is not None
    said = ""
    while not said.endswith("Enter: "):
        character = process.stdout.read(1)
        assert character, said
        said += character
    return said


def test_switching_clusters_loses_nothing(direct: Client, other: Client) -> None:
    direct.put(
        "app/registered", "by a program that has to do it again", lease=direct.leases.grant(60)
    )
    with program(direct, other) as process:
        with writer(direct) as written:
            assert "Move the readers" in read_until_asked(process)
            assert process.stdin is not None
            process.stdin.write("\n")
            process.stdin.flush()
            assert "Stop the writers" in read_until_asked(process)
        direct.put("app/brief")  # the keys are the same before and after these two
        direct.delete("app/brief")
        said, _ = process.communicate("\n", timeout=60)
        assert said == "Start the writers with the new cluster. Nothing was lost.\n"
    expected = {f"app/{number}": str(number) for number in written if number % 3}
    assert expected
    if "EXAMPLES" not in os.environ:  # The last release's example deletes the leased keys.
        assert other.leases.time_to_live(other.get("app/registered").lease).granted_ttl == 60
        other.delete("app/registered")
    assert {kv.key.decode(): kv.text for kv in other.get_prefix("app/")} == expected
    with other.make_mirror(direct, prefix="app/", overwrite=True) as way_back:
        other.put("app/after", "the switch")
        way_back.sync(timeout=60)
        assert contents(direct) == contents(other)


def test_a_forgotten_writer_is_detected(direct: Client, other: Client) -> None:
    with program(direct, other) as process, writer(direct):
        said, _ = process.communicate("\n\n", timeout=60)
    assert "was written too late" in said
    assert process.returncode == 1
    with program(direct, other, "--overwrite") as process:
        said, _ = process.communicate("\n\n", timeout=60)
    assert "Nothing was lost" in said
    assert contents(other) == contents(direct)


def contents(etcd: Client) -> dict[bytes, bytes]:
    return {kv.key: kv.value for kv in etcd.get_prefix("app/")}
