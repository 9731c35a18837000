"""``pinwheel migrate`` with real members, under load: this test is the operator who starts them."""

from __future__ import annotations

import shlex
import subprocess
import sys
import threading
from contextlib import ExitStack, contextmanager
from itertools import count

import pytest

from etcd_pinwheel import CallError, Client
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember, ReservedPorts
from tests.support.faults.bad_disk import change_a_value
from tests.support.mixed_clusters import QUICK, ROOT, SECONDS, client_of, enable_auth

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]


class Operator:
    """Runs the command, and starts each member when it says so."""

    def __init__(self, stack, names, flags=QUICK):
        self._stack, self._flags = stack, flags
        self.ports = {name: ReservedPorts(2) for name in names}
        for ports in self.ports.values():
            stack.callback(ports.release)
        self.started = {}

    def endpoints(self, names):
        return [f"127.0.0.1:{self.ports[name].numbers[0]}" for name in names]

    def migrate(self, endpoints, old, new, binary, *flags, starts=True):
        """Return the exit code, and all that the command has written."""
        to = ",".join(f"{name}=http://127.0.0.1:{self.ports[name].numbers[1]}" for name in new)
        command = [sys.executable, "-m", "etcd_pinwheel.cli", f"--endpoints={','.join(endpoints)}"]
        command += ["migrate", *old, f"--to={to}", f"--wait={SECONDS}s", *flags]
        said, told = [], {}
        with subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as run:
            self._stack.callback(run.kill)
            for line in run.stdout:
                print(line, end="")
                said.append(line)
                if line.startswith("ETCD_"):
                    told |= [shlex.split(line)[0].split("=", 1)]
                if line.startswith("ETCD_INITIAL_CLUSTER_STATE") and starts:
                    self._start(told, binary)
        assert all(len(line) <= 80 for line in said if line[0].isdigit() or line[0] == " ")
        return run.returncode, " ".join("".join(said).split())

    def _start(self, told, binary):
        name = told["ETCD_NAME"]
        member = self.started[name] = LocalMember(
            *self._flags,
            binary=binary,
            name=name,
            ports=tuple(self.ports[name].numbers),
            cluster=told["ETCD_INITIAL_CLUSTER"],
            cluster_state=told["ETCD_INITIAL_CLUSTER_STATE"],
        )
        self._stack.callback(member.close)
        member.launch()


@contextmanager
def writing(endpoints):
    """Write all the time; yield the keys whose writes were acknowledged, and the failures."""
    done, failed, stopping = [], [], threading.Event()

    def write():
        with Client(endpoints, timeout=30, reconnect_backoff_max=0.5) as etcd:
            for number in count():
                if stopping.wait(0.01):
                    return
                try:
                    etcd.put(f"load/{number:06}", "x", retry="exactly_once")
                    done.append(b"load/%06d" % number)
                except CallError as error:
                    failed.append(error)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield done, failed
    finally:
        stopping.set()
        thread.join()


@pytest.mark.timeout(300)
def test_a_cluster_becomes_one_of_etcd_and_back_without_a_stop(newest):
    with ExitStack() as stack:
        cluster = stack.enter_context(LocalCluster(*QUICK, processes=True))
        operator = Operator(stack, "abcxyz")
        there, back = operator.endpoints("abc"), operator.endpoints("xyz")
        with writing([*cluster.endpoints, *there, *back]) as (done, failed):
            code, said = operator.migrate(cluster.endpoints, ["m1", "m2", "m3"], "abc", newest)
            assert code == 0
            assert "Healthy: a, m1, m2, m3, with the same data at revision" in said
            assert "Removing m3" in said
            assert [member.wait() for member in cluster] == [0, 0, 0]
            assert operator.migrate(there, "abc", "xyz", None)[0] == 0
        with Client(back) as etcd:
            assert sorted(member.name for member in etcd.members.list()) == ["x", "y", "z"]
            assert [each.key for each in etcd.range("load/", prefix=True).kvs] == done
        print(f"{len(done)} writes")
        assert failed == []


def test_a_cluster_of_each_release_becomes_a_bundled_one_with_etcds_checks_on(etcd):
    """One member, with users, and the five seconds that a change has to wait for."""
    with ExitStack() as stack:
        (old,) = stack.enter_context(LocalCluster("--bcrypt-cost=4", binaries=[etcd]))
        with client_of(old) as client:
            client.put("kept", "yes")
        enable_auth(old)
        operator = Operator(stack, "a", flags=())
        code, said = operator.migrate([old.endpoint], ["m1"], "a", None, "--user=root:secret")
        assert (code, f"using etcd {etcd.parent.name[:3]} or the bundled" in said) == (0, True)
        assert ("m1 is the last member on" in said) == (etcd.parent.name < "3.7")
        with client_of(operator.started["a"], **ROOT) as client:
            assert client.get("kept").text == "yes"


def test_nothing_is_added_during_a_downgrade():
    with ExitStack() as stack:
        (old,) = stack.enter_context(LocalCluster(*QUICK, size=1))
        client = stack.enter_context(client_of(old))
        client.maintenance.enable_downgrade("3.6")
        code, said = Operator(stack, "a").migrate([old.endpoint], ["m1"], "a", None, "--wait=1s")
        assert (code, "a downgrade to 3.6.0 is in progress" in said) == (1, True)
        assert len(client.members.list()) == 1


def test_a_two_member_migration_resumes_after_the_promotion():
    """Three voters, of which one replaces another, are the state after that promotion."""
    with LocalCluster(*QUICK, size=3) as cluster:
        old, kept, new = cluster
        command = [sys.executable, "-m", "etcd_pinwheel.cli", f"--endpoints={kept.endpoint}"]
        command += ["migrate", old.name, f"--to={new.name}={new.peer_url}"]
        unattended = subprocess.run(command, input="", capture_output=True, text=True)
        assert (unattended.returncode, "add --confirm" in unattended.stderr) == (1, True)
        run = subprocess.run([*command, "--confirm"], input="\n", capture_output=True, text=True)
        assert run.returncode == 0, run.stderr
        assert "leaves an even number of voters: 2" in run.stdout


def test_it_starts_nothing_and_goes_on_after_a_break():
    with ExitStack() as stack:
        (old,) = stack.enter_context(LocalCluster(*QUICK, size=1))
        operator = Operator(stack, "a")
        asked = [old.endpoint], ["m1"], "a", None
        code, said = operator.migrate(*asked, "--dry-run")
        assert (code, "Cannot be undone: m1" in said, "Nothing was changed" in said) == (
            0,
            True,
            True,
        )
        code, said = operator.migrate(*asked, "--wait=1s", starts=False)
        assert (code, "timed out after 1 s: a has not started" in said) == (1, True)
        assert "Add its endpoint" not in said
        code, said = operator.migrate(*asked, "--confirm")  # standard input is empty
        assert (code, "the removal of m1 was not confirmed" in said) == (1, True)
        assert (
            said.index("Start a now") < said.index("Promoting a") < said.index("Add its endpoint")
        )
        code, said = operator.migrate(*asked)
        assert (code, "Adding a" in said, "Moving leadership from m1 to a" in said) == (
            0,
            False,
            True,
        )
        assert said.endswith(f"http://{operator.endpoints('a')[0]}")
        assert operator.migrate(operator.endpoints("a"), *asked[1:])[0] == 0, (
            "nothing is left to do"
        )


@pytest.mark.parametrize(
    ("trouble", "text"),
    [
        ("down", "m3 failed at its advertised client URL"),
        ("differs", "data differs at revision 2"),
    ],
)
def test_nothing_is_changed_in_a_cluster_that_is_not_well(trouble, text):
    with ExitStack() as stack:
        cluster = stack.enter_context(LocalCluster(*QUICK))
        client = stack.enter_context(client_of(cluster[0]))
        client.put("balance", "100")
        with client_of(cluster[2]) as third:
            third.get("balance")
        cluster[2].stop()
        if trouble == "differs":
            change_a_value(cluster[2])
            cluster[2].start()
        patience = "--wait=1s" if trouble == "down" else "--wait=30s"
        code, said = Operator(stack, "a").migrate(
            [cluster[0].endpoint], ["m1"], "a", None, patience
        )
        assert (code, text in said) == (1, True)
        assert len(client.members.list()) == 3


def test_a_member_that_is_started_wrongly_is_not_promoted():
    with ExitStack() as stack:
        (old,) = stack.enter_context(LocalCluster(*QUICK, size=1))
        operator = Operator(stack, "a", flags=(*QUICK, "--listen-peer-urls=http://127.0.0.1:0"))
        asked = [old.endpoint], ["m1"], "a", None, "--wait=1s"
        operator.migrate(*asked)
        operator.started["a"].wait_until_ready()
        code, said = operator.migrate(*asked)
        assert (code, "a is unreachable at http://127.0.0.1" in said) == (1, True)
        operator.started["a"].kill()
        stack.enter_context(LocalMember(name="a", ports=tuple(operator.ports["a"].numbers)))
        code, said = operator.migrate(*asked)
        assert (code, "another cluster responds there" in said) == (1, True)
