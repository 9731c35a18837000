"""Servers with authentication, set up by root, where alice may access the keys from "a"."""

import os
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.real_etcds import CURRENT

BINARIES: Final = CURRENT.folder
FLAGS: Final = ("--unsafe-no-fsync", "--bcrypt-cost", "4")  # the minimum; bcrypt is slow
ENVIRONMENT: Final = {
    k: v for k, v in os.environ.items() if not k.startswith(("ETCD_", "ETCDCTL_"))
}
ROOT: Final = "root:root's"
ALICE: Final = {"username": "alice", "password": "alice's"}
COMMAND_SECONDS: Final = 30.0
TIMEOUTS: Final = ("--dial-timeout=20s", "--command-timeout=20s")
"""By default etcdctl has only 2 s to connect and log in."""


class Secured:
    """A cluster whose authentication can be switched on and off."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.cluster = cluster

    @property
    def endpoints(self) -> list[str]:
        return self.cluster.endpoints

    def ctl(self, *words: str, stdin: str = "", user: str = ROOT, endpoint: str = "") -> str:
        """Run etcdctl as root, against the given member or the first live one."""
        endpoint = endpoint or self._alive()[0]
        as_user = ["--user", user] if user else []
        ended = subprocess.run(
            [BINARIES / "etcdctl", "--endpoints", endpoint, *TIMEOUTS, *as_user, *words],
            input=stdin,
            capture_output=True,
            text=True,
            timeout=COMMAND_SECONDS,
            env=ENVIRONMENT,
            check=False,
        )
        assert ended.returncode == 0, f"etcdctl {words}: {ended.stdout}{ended.stderr}"
        return ended.stdout

    def _alive(self) -> list[str]:
        return [member.endpoint for member in self.cluster if member.is_alive]

    def found(self) -> None:
        """Create the users and their roles, with authentication still off."""
        for words in (
            ("user", "add", ROOT),
            ("user", "grant-role", "root", "root"),
            ("role", "add", "of-a"),
            ("role", "grant-permission", "of-a", "readwrite", "a", "b"),
            ("user", "add", f"alice:{ALICE['password']}"),
            ("user", "grant-role", "alice", "of-a"),
        ):
            self.ctl(*words, user="")

    def enable(self) -> None:
        self.ctl("auth", "enable", user="")
        self.cluster.log_in(*ROOT.split(":", 1))

    def disable(self) -> None:
        self.ctl("auth", "disable")

    def outdate_tokens(self) -> None:
        """Make every member forget alice's tokens, as if they had expired."""
        words = ("user", "passwd", "alice", "--interactive=false")
        self.ctl(*words, stdin=ALICE["password"])
        if len(self.cluster) > 1:
            for endpoint in self._alive():  # a lagging member would still accept them
                self.ctl("get", "nothing", endpoint=endpoint)

    def authenticates(self) -> int:
        """Count the successful Authenticate calls on all members since they started."""
        return sum(map(_authenticates, self.endpoints))


def _authenticates(endpoint: str) -> int:
    with urllib.request.urlopen(f"http://{endpoint}/metrics", timeout=10) as page:
        lines = page.read().decode().splitlines()
    counted = [line for line in lines if line.startswith("grpc_server_handled_total")]
    counted = [line for line in counted if 'code="OK"' in line and '"Authenticate"' in line]
    return sum(int(float(line.split()[-1])) for line in counted)


@contextmanager
def secured(
    *flags: str, size: int = 1, partitions: bool = False, server_kind: str = "etcd"
) -> Iterator[Secured]:
    """Run a cluster with authentication, of etcd or of the bundled server ("bundled")."""
    binary = BINARIES / "etcd" if server_kind == "etcd" else None
    with LocalCluster(
        *FLAGS, *flags, size=size, binary=binary, processes=True, partitions=partitions
    ) as cluster:
        secured = Secured(cluster)
        secured.found()
        secured.enable()
        yield secured
