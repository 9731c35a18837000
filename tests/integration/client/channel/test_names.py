"""Endpoints that are names: looked up again for every connection, and one member at a time."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.paths import ROOT
from tests.support.plugins.servers import BINARIES, QUICK

pytestmark = pytest.mark.process

MOUNT = 'mount --bind "$0" /etc/hosts && exec "$@"'


def has_namespaces() -> bool:
    """Whether this user may have mounts that no other process sees."""
    if shutil.which("unshare") is None or os.geteuid() != 0:
        return False
    return (
        subprocess.run(["unshare", "-m", "true"], check=False, capture_output=True).returncode == 0
    )


@pytest.mark.skipif(not has_namespaces(), reason="a hosts file of its own needs root and unshare")
def test_a_name_leads_to_one_member_and_to_another_when_that_is_gone(
    face: str, tmp_path: Path
) -> None:
    hosts = tmp_path / "hosts"
    hosts.touch()
    program = [sys.executable, "-m", "tests.support.client.names_that_move"]
    with (
        LocalMember(QUICK, binary=BINARIES["etcd"]) as first,
        LocalMember(QUICK, "--initial-cluster-token=other", binary=BINARIES["etcd"]) as second,
    ):
        command = ["unshare", "-m", "sh", "-c", MOUNT, str(hosts), *program]
        done = subprocess.run(
            [*command, face, first.endpoint, second.endpoint],
            cwd=ROOT,
            capture_output=True,
            text=True,
            timeout=90,
            check=False,
        )
    assert done.stdout.splitlines() == [
        "moved True",
        "members 1 connections each 1",
        "and then the other True",
    ], done.stderr
