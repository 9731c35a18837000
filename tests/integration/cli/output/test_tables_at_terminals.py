"""Tables at real terminals: when they are those of etcdctl, and when they are turned."""

import os
import subprocess
import sys
import termios
from functools import partial

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.real_etcds import ETCD, release

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]

STATUS = ("endpoint", "status", "-w", "table")


@pytest.fixture(scope="module")
def etcd():
    with LocalMember(binary=ETCD) as member:
        yield member


def at_a_terminal(columns, *command):
    """Run a command at a terminal with so many columns, 0: without a size; return its lines."""
    bundled, theirs = os.openpty()
    termios.tcsetwinsize(theirs, (24 if columns else 0, columns))
    environment = {name: each for name, each in os.environ.items() if name != "COLUMNS"}
    subprocess.run(command, stdin=theirs, stdout=theirs, env=environment, check=True)
    os.close(theirs)
    shown = b""
    try:
        while part := os.read(bundled, 65536):
            shown += part
    except OSError:  # Linux says so at the end
        pass
    os.close(bundled)
    return shown.decode().splitlines()


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("columns", "version", "is_turned"),
    [(80, "3.7", True), (0, "3.7", False), (80, "3.6", False), (80, "3.5", False)],
)
def test_a_wide_table_fits_the_terminal(etcd, columns, version, is_turned):
    server = f"--endpoints={etcd.endpoint}"
    theirs = partial(
        subprocess.check_output, [release(version).etcdctl, server, *STATUS], text=True
    )
    bundled = (sys.executable, "-m", "etcd_pinwheel.cli", f"--output-version={version}")
    # A new etcd's database size changes with its first commits, so compare between two of them
    before, expected = None, theirs()
    while before != expected:
        shown = at_a_terminal(columns, *bundled, server, *STATUS)
        before, expected = expected, theirs()
    assert (shown != expected.splitlines()) is is_turned
    assert max(map(len, shown)) <= 80 or not is_turned
