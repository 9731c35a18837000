"""examples/operations/replace_member.py puts a new member in the place of a dead one."""

import os
import re
import subprocess
import sys

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember, ReservedPorts
from tests.support.examples import EXAMPLES
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

EXAMPLE = EXAMPLES / "operations" / "replace_member.py"
SECONDS = 60


@pytest.mark.process
@pytest.mark.parametrize("server_kind", ["etcd", "bundled"])
def test_a_dead_member_is_replaced(server_kind: str) -> None:
    binary = ETCD if server_kind == "etcd" else None
    ports = ReservedPorts(2)
    with LocalCluster("--unsafe-no-fsync", processes=True, binary=binary) as cluster:
        dead = cluster.wait_for_leader()
        with Client(cluster.endpoints) as etcd:
            etcd.put("colour", "blue")
        dead.kill()
        peer_url = f"http://127.0.0.1:{ports.numbers[1]}"
        with subprocess.Popen(
            [sys.executable, "-W", "error", str(EXAMPLE), dead.name, "m4", peer_url],
            env={**os.environ, "ETCD_PINWHEEL_ENDPOINTS": ",".join(cluster.endpoints)},
            stdout=subprocess.PIPE,
            text=True,
        ) as program:
            assert program.stdout is not None
            flags = next(line for line in program.stdout if "--initial-cluster=" in line)
            members = re.search(r"--initial-cluster=(\S+)", flags)
            assert members is not None
            with LocalMember(
                "--unsafe-no-fsync",
                binary=binary,
                name="m4",
                ports=ports,
                cluster=members[1],
                cluster_state="existing",
            ) as new:
                last_line = program.communicate(timeout=SECONDS)[0].splitlines()[-1]
                assert (last_line, program.returncode) == ("m4 votes", 0)
                # The new member may apply its promotion later than the others.
                eventually(lambda: not new.status(SECONDS).is_learner, SECONDS)
                with Client(new.endpoint) as etcd:
                    colour = etcd.get("colour")
                    assert colour is not None
                    assert colour.value == b"blue"
                    listed = {each.name: each.learner for each in etcd.members.list()}
                alive = {each.name for each in cluster if each is not dead}
                assert listed == dict.fromkeys(alive | {"m4"}, False)
