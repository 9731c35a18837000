"""``pinwheel make-mirror``: a copy in another cluster."""

import signal
import subprocess
import sys
import time

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli.output.output import Output
from etcd_pinwheel.cli.output.progress import Progress
from etcd_pinwheel.cli.verbs.make_mirror import COUNT_SECONDS, follow
from etcd_pinwheel.client.errors import MirrorConflict
from etcd_pinwheel.client.recipes.mirroring.lag import MirrorLag
from etcd_pinwheel.server_stub.local import LocalMember


class Copying:
    """A mirror that writes ten keys a second, has trouble for some time, and then ends."""

    lag = MirrorLag(0, 0.0)

    def __init__(self):
        self.now = 0.0

    @property
    def copied(self):
        return round(10 * self.now)

    @property
    def last_error(self):
        return "no endpoint could be reached\n  details" if 40 < self.now < 45 else ""

    def wait(self, timeout):
        self.now += timeout
        if self.now > 2 * COUNT_SECONDS + 1:
            raise MirrorConflict("another mirror has taken over")


def test_what_is_shown(capfd):
    mirror = Copying()
    with pytest.raises(MirrorConflict):
        follow(mirror, Output(), Progress(), lambda: mirror.now)
    shown = capfd.readouterr()
    assert shown.out == "300\n600\n"
    assert shown.err == "Waiting: no endpoint could be reached\nCopying again\n"


@pytest.fixture
def elsewhere():
    with LocalMember(binary=None, name="elsewhere") as member, Client(member.endpoint) as etcd:
        yield etcd, member.endpoint


@pytest.mark.process
def test_a_copy(etcd_member, elsewhere, pinwheel):
    destination, address = elsewhere
    command = (sys.executable, "-m", "etcd_pinwheel.cli", "--endpoints", etcd_member.endpoint)
    words = ("make-mirror", address, "--prefix=a/", "--dest-prefix=copy/", "--merge")
    with Client(etcd_member.endpoint) as etcd:
        etcd.put("a/1", "before")
        with subprocess.Popen([*command, *words], stderr=subprocess.PIPE, text=True) as process:
            try:
                until_there(destination, "copy/1", b"before")
                etcd.put("a/1", "after")
                until_there(destination, "copy/1", b"after")
            finally:
                process.send_signal(signal.SIGINT)
            assert process.wait(30) == -signal.SIGINT
            assert not process.stderr.read().strip()
    refused = pinwheel("make-mirror", address, "--prefix=a/", "--dest-prefix=c")
    assert (refused.code, refused.out) == (1, "")


@pytest.mark.process
def test_a_copy_of_later_changes(etcd_member, elsewhere):
    """As etcdctl makes it after a snapshot was restored in the destination."""
    destination, address = elsewhere
    destination.put("there", "before")
    command = (sys.executable, "-m", "etcd_pinwheel.cli", "--endpoints", etcd_member.endpoint)
    with Client(etcd_member.endpoint) as etcd:
        etcd.put("old", "1")
        start = etcd.put("new", "1").revision
        words = ("make-mirror", address, f"--rev={start}", "--max-txn-ops=2")
        with subprocess.Popen([*command, *words]) as process:
            try:
                until_there(destination, "new", b"1")
            finally:
                process.send_signal(signal.SIGINT)
    assert destination.get("old") is None
    assert destination.get("there").value == b"before"


def until_there(etcd, key, value):
    deadline = time.monotonic() + 60
    while (found := etcd.get(key)) is None or found.value != value:
        assert time.monotonic() < deadline
        time.sleep(0.05)


def test_what_is_refused(pinwheel, elsewhere):
    destination, address = elsewhere
    destination.put("b", "from a program")
    assert pinwheel("make-mirror").code == 128
    assert pinwheel("make-mirror", address, "--dest-prefix=a", "--no-dest-prefix").code == 128
    assert pinwheel("make-mirror", address, "--max-txn-ops=1").code == 1
    assert "future revision" in pinwheel("make-mirror", address, "--rev=99").err
    refused = pinwheel("make-mirror", address)
    assert (refused.code, "--overwrite" in refused.err) == (1, True)
    assert destination.get("b").value == b"from a program"


def test_a_destination_that_must_have_tls(pinwheel, elsewhere):
    _, address = elsewhere
    words = ("--dest-insecure-transport=false", "--command-timeout=3s")
    refused = pinwheel("make-mirror", address, *words)
    assert (refused.code, "no endpoint could be reached" in refused.err) == (1, True)


def test_empty_variables_of_a_script_are_no_login(pinwheel, elsewhere):
    destination, address = elsewhere
    destination.put("b", "from a program")
    refused = pinwheel("make-mirror", address, "--dest-user=:")
    assert (refused.code, "--overwrite" in refused.err) == (1, True)
