"""A new cluster at addresses where members of another one still run."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember, ReservedPorts
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("binary", [ETCD, None], ids=["etcd", "bundled"])
def test_an_initial_member_waits_for_its_own_cluster(binary: Path | None) -> None:
    with ExitStack() as closing:
        ports = [ReservedPorts(2) for _ in range(2)]
        for each in ports:
            closing.callback(each.release)
        own, others = ((each.numbers[0], each.numbers[1]) for each in ports)
        both = f"a=http://127.0.0.1:{own[1]},b=http://127.0.0.1:{others[1]}"
        token = "--initial-cluster-token=new"
        initial_member = LocalMember(token, name="a", ports=own, cluster=both, binary=binary)
        closing.callback(initial_member.close)
        with LocalMember(name="b", ports=others, binary=binary):
            initial_member.launch()
            eventually(lambda: "cluster ID mismatch" in initial_member.output)
            assert initial_member.is_alive
        successor = LocalMember(token, name="b", ports=others, cluster=both, binary=binary)
        closing.callback(successor.close)
        successor.start()
        initial_member.wait_until_ready()
