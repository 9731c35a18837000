"""``pinwheel make-mirror``, which replicates keys to another cluster."""

import signal
import subprocess
import sys

import pytest
from cryptography.hazmat.primitives import serialization

from etcd_pinwheel import Client
from etcd_pinwheel.cli.output.output import Output
from etcd_pinwheel.cli.output.progress import Progress
from etcd_pinwheel.cli.verbs.make_mirror import COUNT_INTERVAL_SECONDS, follow
from etcd_pinwheel.client.errors import MirrorConflict
from etcd_pinwheel.client.recipes.mirroring.lag import MirrorLag
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.waiting import eventually


class FakeMirror:
    """A mirror that writes ten keys per second, has a brief outage, and finally fails."""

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
        if self.now > 2 * COUNT_INTERVAL_SECONDS + 1:
            raise MirrorConflict("another mirror has taken over")


def test_counts_and_outages_are_reported(capfd):
    mirror = FakeMirror()
    with pytest.raises(MirrorConflict):
        follow(mirror, Output(), Progress(), lambda: mirror.now)
    output = capfd.readouterr()
    assert output.out == "300\n600\n"
    assert output.err == "Retrying: no endpoint could be reached\nMirroring resumed\n"


@pytest.fixture
def other_cluster():
    with LocalMember(binary=None, name="destination") as member, Client(member.endpoint) as etcd:
        yield etcd, member.endpoint


@pytest.mark.process
def test_existing_keys_and_changes_are_mirrored(etcd_member, other_cluster, pinwheel):
    destination, address = other_cluster
    command = (sys.executable, "-m", "etcd_pinwheel.cli", "--endpoints", etcd_member.endpoint)
    words = ("make-mirror", address, "--prefix=a/", "--dest-prefix=copy/", "--merge")
    with Client(etcd_member.endpoint) as etcd:
        etcd.put("a/1", "before")
        with subprocess.Popen([*command, *words], stderr=subprocess.PIPE, text=True) as process:
            try:
                wait_for_value(destination, "copy/1", b"before")
                etcd.put("a/1", "after")
                wait_for_value(destination, "copy/1", b"after")
            finally:
                process.send_signal(signal.SIGINT)
            assert process.wait(30) == -signal.SIGINT
            assert not process.stderr.read().strip()
    rejected = pinwheel("make-mirror", address, "--prefix=a/", "--dest-prefix=c")
    assert (rejected.code, rejected.out) == (1, "")


@pytest.mark.process
def test_rev_skips_the_initial_copy(etcd_member, other_cluster):
    """The etcdctl workflow for a destination that was restored from a snapshot."""
    destination, address = other_cluster
    destination.put("there", "before")
    command = (sys.executable, "-m", "etcd_pinwheel.cli", "--endpoints", etcd_member.endpoint)
    with Client(etcd_member.endpoint) as etcd:
        etcd.put("old", "1")
        start = etcd.put("new", "1").revision
        words = ("make-mirror", address, f"--rev={start}", "--max-txn-ops=2")
        with subprocess.Popen([*command, *words]) as process:
            try:
                wait_for_value(destination, "new", b"1")
            finally:
                process.send_signal(signal.SIGINT)
    assert destination.get("old") is None
    assert destination.get("there").value == b"before"


def wait_for_value(etcd, key, value):
    eventually(lambda: (found := etcd.get(key)) is not None and found.value == value, 60)


def test_invalid_flags_and_conflicts_are_rejected(pinwheel, other_cluster):
    destination, address = other_cluster
    destination.put("b", "from an application")
    assert pinwheel("make-mirror").code == 128
    assert pinwheel("make-mirror", address, "--dest-prefix=a", "--no-dest-prefix").code == 128
    assert pinwheel("make-mirror", address, "--max-txn-ops=1").code == 1
    assert "future revision" in pinwheel("make-mirror", address, "--rev=99").err
    rejected = pinwheel("make-mirror", address)
    assert (rejected.code, "--overwrite" in rejected.err) == (1, True)
    assert destination.get("b").value == b"from an application"


def test_dest_insecure_transport_false_requires_tls(pinwheel, other_cluster):
    _, address = other_cluster
    words = ("--dest-insecure-transport=false", "--command-timeout=3s")
    rejected = pinwheel("make-mirror", address, *words)
    assert (rejected.code, "no endpoint could be reached" in rejected.err) == (1, True)


def test_an_empty_dest_user_and_password_skip_the_login(pinwheel, other_cluster):
    destination, address = other_cluster
    destination.put("b", "from an application")
    rejected = pinwheel("make-mirror", address, "--dest-user=:")
    assert (rejected.code, "--overwrite" in rejected.err) == (1, True)


@pytest.mark.parametrize("words", [[""], ["127.0.0.1:1", "--dest-key=key.pem"]])
def test_a_configuration_error_names_the_destination(pinwheel, words):
    """Without that, the message seems to be about --endpoints or --key."""
    rejected = pinwheel("make-mirror", *words)
    assert rejected.code == 128
    assert rejected.err.startswith("Error: invalid destination: ")


def test_the_key_password_also_serves_the_destination(pinwheel, tmp_path, monkeypatch):
    sign(tmp_path, "mine")
    path = tmp_path / "mine.key"
    key = serialization.load_pem_private_key(path.read_bytes(), None)
    form = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
    path.write_bytes(key.private_bytes(*form, serialization.BestAvailableEncryption(b"right")))
    monkeypatch.setenv("ETCD_PINWHEEL_KEY_PASSWORD", "wrong")
    flags = f"--dest-cert={tmp_path / 'mine.pem'}", f"--dest-key={path}"
    assert "check key_password" in pinwheel("make-mirror", "127.0.0.1:1", *flags).err
