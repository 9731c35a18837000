"""``pinwheel migrate`` with real members, under load. The tests start the new members."""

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
    """A simulated user who runs the command and starts each new member when prompted."""

    def __init__(self, stack, names, flags=QUICK):
        self._stack, self._flags = stack, flags
        self.ports = {name: ReservedPorts(2) for name in names}
        for ports in self.ports.values():
            stack.callback(ports.release)
        self.started = {}

    def endpoints(self, names):
        return [f"127.0.0.1:{self.ports[name].numbers[0]}" for name in names]

    def migrate(self, endpoints, old, new, binary, *flags, starts=True):
        """Return the exit code and the unwrapped output."""
        to = ",".join(f"{name}=http://127.0.0.1:{self.ports[name].numbers[1]}" for name in new)
        command = [sys.executable, "-m", "etcd_pinwheel.cli", f"--endpoints={','.join(endpoints)}"]
        command += ["migrate", *old, f"--to={to}", f"--wait={SECONDS}s", *flags]
        lines, variables = [], {}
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
                lines.append(line)
                if line.startswith("ETCD_"):
                    variables |= [shlex.split(line)[0].split("=", 1)]
                if line.startswith("ETCD_INITIAL_CLUSTER_STATE") and starts:
                    self._start(variables, binary)
        assert all(len(line) <= 80 for line in lines if line[0].isdigit() or line[0] == " ")
        return run.returncode, " ".join("".join(lines).split())

    def _start(self, variables, binary):
        name = variables["ETCD_NAME"]
        member = self.started[name] = LocalMember(
            *self._flags,
            binary=binary,
            name=name,
            ports=tuple(self.ports[name].numbers),
            cluster=variables["ETCD_INITIAL_CLUSTER"],
            cluster_state=variables["ETCD_INITIAL_CLUSTER_STATE"],
        )
        self._stack.callback(member.close)
        member.launch()


@contextmanager
def writing(endpoints):
    """Write continuously. Yield the lists of acknowledged keys and of errors."""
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


@pytest.mark.timing
@pytest.mark.timeout(300)
def test_migration_to_etcd_and_back_has_no_downtime(newest):
    with ExitStack() as stack:
        cluster = stack.enter_context(LocalCluster(*QUICK, processes=True))
        operator = Operator(stack, "abcxyz")
        there, back = operator.endpoints("abc"), operator.endpoints("xyz")
        with writing([*cluster.endpoints, *there, *back]) as (done, failed):
            code, output = operator.migrate(cluster.endpoints, ["m1", "m2", "m3"], "abc", newest)
            assert code == 0
            assert "Healthy: a, m1, m2, m3, with the same data at revision" in output
            assert "Removing m3" in output
            assert [member.wait() for member in cluster] == [0, 0, 0]
            assert operator.migrate(there, "abc", "xyz", None)[0] == 0
        with Client(back) as etcd:
            assert sorted(member.name for member in etcd.members.list()) == ["x", "y", "z"]
            assert [each.key for each in etcd.range("load/", prefix=True).kvs] == done
        print(f"{len(done)} writes")
        assert failed == []


def test_each_release_migrates_to_the_bundled_server_with_strict_checks(etcd):
    """One member with authentication, and etcd's 5 s wait before a membership change."""
    with ExitStack() as stack:
        (old,) = stack.enter_context(LocalCluster("--bcrypt-cost=4", binaries=[etcd]))
        with client_of(old) as client:
            client.put("kept", "yes")
        enable_auth(old)
        operator = Operator(stack, "a", flags=())
        endpoints = [f"http://{old.endpoint}"]  # allows the password in plaintext
        code, output = operator.migrate(endpoints, ["m1"], "a", None, "--user=root:secret")
        assert (code, f"using etcd {etcd.parent.name[:3]} or the bundled" in output) == (0, True)
        assert ("m1 is the last member on" in output) == (etcd.parent.name < "3.7")
        with client_of(operator.started["a"], **ROOT) as client:
            assert client.get("kept").text == "yes"


def test_nothing_is_added_during_a_downgrade():
    with ExitStack() as stack:
        (old,) = stack.enter_context(LocalCluster(*QUICK, size=1))
        client = stack.enter_context(client_of(old))
        client.maintenance.enable_downgrade("3.6")
        code, output = Operator(stack, "a").migrate([old.endpoint], ["m1"], "a", None, "--wait=1s")
        assert (code, "a downgrade to 3.6.0 is in progress" in output) == (1, True)
        assert len(client.members.list()) == 1


def test_a_two_member_migration_resumes_after_the_promotion():
    """After the promotion there are three voters, one of which replaces another."""
    with LocalCluster(*QUICK, size=3) as cluster:
        old, kept, new = cluster
        command = [sys.executable, "-m", "etcd_pinwheel.cli", f"--endpoints={kept.endpoint}"]
        command += ["migrate", old.name, f"--to={new.name}={new.peer_url}"]
        unattended = subprocess.run(command, input="", capture_output=True, text=True)
        assert (unattended.returncode, "add --confirm" in unattended.stderr) == (1, True)
        run = subprocess.run([*command, "--confirm"], input="\n", capture_output=True, text=True)
        assert run.returncode == 0, run.stderr
        assert "leaves an even number of voters: 2" in run.stdout


def test_an_interrupted_migration_resumes():
    with ExitStack() as stack:
        (old,) = stack.enter_context(LocalCluster(*QUICK, size=1))
        operator = Operator(stack, "a")
        arguments = [old.endpoint], ["m1"], "a", None
        code, output = operator.migrate(*arguments, "--dry-run")
        assert code == 0
        assert "Cannot be undone: m1" in output
        assert "Nothing was changed" in output
        code, output = operator.migrate(*arguments, "--wait=1s", starts=False)
        assert (code, "timed out after 1 s: a has not started" in output) == (1, True)
        assert "Add its endpoint" not in output
        code, output = operator.migrate(*arguments, "--confirm")  # standard input is empty
        assert (code, "the removal of m1 was not confirmed" in output) == (1, True)
        assert (
            output.index("Start a now")
            < output.index("Promoting a")
            < output.index("Add its endpoint")
        )
        code, output = operator.migrate(*arguments)
        assert code == 0
        assert "Adding a" not in output
        assert "Moving leadership from m1 to a" in output
        assert output.endswith(f"http://{operator.endpoints('a')[0]}")
        assert operator.migrate(operator.endpoints("a"), *arguments[1:])[0] == 0, (
            "nothing is left to do"
        )


@pytest.mark.parametrize(
    ("fault", "text"),
    [
        ("down", "m3 failed at its advertised client URL"),
        ("differs", "data differs at revision 2"),
    ],
)
def test_an_unhealthy_cluster_is_not_changed(fault, text):
    with ExitStack() as stack:
        cluster = stack.enter_context(LocalCluster(*QUICK))
        client = stack.enter_context(client_of(cluster[0]))
        client.put("balance", "100")
        with client_of(cluster[2]) as third:
            third.get("balance")
        cluster[2].stop()
        if fault == "differs":
            change_a_value(cluster[2])
            cluster[2].start()
        timeout = "--wait=1s" if fault == "down" else "--wait=30s"
        code, output = Operator(stack, "a").migrate(
            [cluster[0].endpoint], ["m1"], "a", None, timeout
        )
        assert (code, text in output) == (1, True)
        assert len(client.members.list()) == 3


def test_a_misconfigured_member_is_not_promoted():
    with ExitStack() as stack:
        (old,) = stack.enter_context(LocalCluster(*QUICK, size=1))
        operator = Operator(stack, "a", flags=(*QUICK, "--listen-peer-urls=http://127.0.0.1:0"))
        arguments = [old.endpoint], ["m1"], "a", None, "--wait=1s"
        operator.migrate(*arguments)
        operator.started["a"].wait_until_ready()
        code, output = operator.migrate(*arguments)
        assert (code, "a is unreachable at http://127.0.0.1" in output) == (1, True)
        operator.started["a"].kill()
        stack.enter_context(LocalMember(name="a", ports=tuple(operator.ports["a"].numbers)))
        code, output = operator.migrate(*arguments)
        assert (code, "another cluster responds there" in output) == (1, True)
