"""Publish, follow, compare and roll back: from a program, as a command, and with rights."""

import os
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_pinwheel import Client, PermissionDenied
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.paths import ROOT

pytestmark = pytest.mark.process

PAGE = ROOT / "docs" / "operations" / "comparison.md"

SAID = """\
initial pool size: 10
updated to 500
diff: pool_size: 10 -> 500
rolled back to 10
3 too many connections
2 more load
1 initial
"""


def test_the_example_publishes_and_rolls_back(run_example: Callable[..., str]) -> None:
    assert run_example("dynamic_configuration.py") == SAID


def test_the_commands_of_the_page_work(server: LocalMember, direct: Client, tmp_path: Path) -> None:
    commands = re.search(r"(?:^    (?:echo|pinwheel) .*\n)+", PAGE.read_text(), re.M)
    assert commands is not None
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    ran = subprocess.run(
        ["sh", "-ec", commands[0]],
        cwd=tmp_path,
        env={**os.environ, "PATH": path, "ETCDCTL_ENDPOINTS": server.endpoint},
        check=True,
        timeout=60,
        capture_output=True,
        text=True,
    )
    assert ran.stdout.count("~ pool_size: 10 -> 20") == 2, "published, and compared"
    assert [release.values for release in direct.releases("billing", env="prod").history()] == [
        {"pool_size": 10},
        {"pool_size": 20},
        {"pool_size": 10},
    ]


def test_an_application_may_read_settings_without_publishing(own_server: LocalMember) -> None:
    with Client(own_server.endpoint) as admin:
        admin.releases("billing", env="prod").publish({"pool_size": 10})
        auth = admin.auth
        auth.add_user("root", "secret")
        auth.grant_role("root", "root")
        auth.add_role("billing")
        auth.grant_permission("billing", "settings/billing/", prefix=True, write=False)
        auth.grant_permission("billing", "settings/billing/prod/instances/", prefix=True)
        auth.add_user("billing-1", "secret")
        auth.grant_role("billing-1", "billing")
        auth.enable()
    with (
        Client(own_server.endpoint, username="billing-1", password="secret") as etcd,
        Client(own_server.endpoint, username="root", password="secret") as publisher,
        etcd.settings("billing", env="prod") as settings,
    ):
        assert settings.current.pool_size == 10
        with pytest.raises(PermissionDenied):
            etcd.releases("billing", env="prod").publish({"pool_size": 500})
        with publisher.mirror("settings/billing/prod/instances/") as instances:
            assert instances.wait_for(len, timeout=20), "who runs which release is known"
