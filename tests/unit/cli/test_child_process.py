"""Commands of ``watch``, ``lock`` and ``once`` get complete variables, or do not run."""

import errno
import io
import os
import subprocess
import sys
import threading

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli import child_process
from etcd_pinwheel.cli.child_process import EnvironmentRejected, start_command
from etcd_pinwheel.cli.exits import BadArguments
from tests.support.cli.untrusted_text import UNTRUSTED, assert_safe
from tests.support.plugins.skips import not_applicable

PYTHON = (sys.executable, "-I", "-S", "-c")
PRINT_VALUE = "import os; print('got', os.environ['ETCD_WATCH_VALUE']); raise SystemExit(7)"


@pytest.fixture
def small_limit(monkeypatch):
    monkeypatch.setattr(child_process, "max_variable_bytes", lambda: 100)


@not_applicable(sys.platform != "linux", "only Linux has this limit")
def test_the_limit_is_the_kernels():
    command = (*PYTHON, "")
    largest = b"x" * (child_process.max_variable_bytes() - len("A=\0"))
    assert start_command(command, {"A": largest}, key=b"k", stdin=None).wait() == 0
    with pytest.raises(EnvironmentRejected, match="limit for one environment variable"):
        start_command(command, {"A": largest + b"x"}, key=b"k", stdin=None)
    with pytest.raises(OSError, match=os.strerror(errno.E2BIG)):
        subprocess.run(command, env={"A": largest + b"x"}, check=False)


def test_the_total_size():
    variables = {f"A{n}": b"x" * 100_000 for n in range(70)}  # Linux allows at most 6 MiB
    with pytest.raises(EnvironmentRejected, match=r'key "k": .* bytes \(ARG_MAX\)'):
        start_command((*PYTHON, ""), variables, key=b"k", stdin=None)


def test_nul_bytes():
    with pytest.raises(EnvironmentRejected, match=r'key "k\\x00": A would contain a NUL'):
        start_command(PYTHON, {"A": b"k\0"}, key=b"k\0", stdin=None)
    with pytest.raises(BadArguments, match="NUL"):
        start_command((*PYTHON, "\0"), {}, key=b"k", stdin=None)


@pytest.mark.parametrize(
    ("key", "value", "complaint"),
    [
        (f"c/{UNTRUSTED}", b"\0" * 25, "ETCD_WATCH_VALUE needs 120 bytes"),  # only after quoting
        ("c/" + "k" * 1000, "a", 'kkk"...: ETCD_WATCH_KEY needs 1,020 bytes'),
    ],
    ids=["value", "key"],
)
def test_watch_ends_at_an_event_that_does_not_fit(
    pinwheel, etcd_client, small_limit, key, value, complaint
):
    etcd_client.put(key, value)
    etcd_client.put("c/small", "a")
    ended = pinwheel("watch", "--rev=1", "--prefix", "c/", "--hex", "--", *PYTHON, PRINT_VALUE)
    assert (ended.code, "got" in ended.out) == (1, False)
    assert_safe(ended.err)
    assert complaint in ended.err
    assert "is 100. The watch ended at revision 2." in ended.err


def test_watch_passes_the_revision_of_the_event(pinwheel, etcd_client, monkeypatch):
    """A script that resumed from the store's later revision would skip the second put."""
    monkeypatch.setenv("ETCD_WATCH_VALUE", "stale")
    etcd_client.put("a", b"\0\xff")
    etcd_client.put("a", "later")
    script = f"import os; print('at', os.environ['ETCD_WATCH_REVISION']); {PRINT_VALUE}"
    ended = pinwheel("watch", "--rev=1", "a", "--hex", "--", *PYTHON, script)
    assert ended.out.splitlines()[-2:] == ["at 2", r'got "\x00\xff"']
    assert ended.err.endswith("exited with code 7\n")


def test_watch_rejects_a_command_that_it_would_never_run(pinwheel, piped):
    ended = pinwheel("watch", "--interactive", "--", *PYTHON, "")
    assert (ended.code, "put the command on each line" in ended.err) == (128, True)


@pytest.mark.parametrize("verb", ["lock", "once"])
def test_a_lock_key_that_does_not_fit(verb, pinwheel, etcd_member, small_limit):
    ended = pinwheel(verb, "n" * 100, "--", *PYTHON, "print('ran')")
    assert (ended.code, ended.out) == (1, "")
    assert 'for key "nnn' in ended.err
    assert "ETCD_LOCK_KEY needs" in ended.err
    with Client(etcd_member.endpoint) as etcd:
        assert etcd.count("n", prefix=True) == 0  # released, and not recorded as done


class Script(io.BufferedReader):
    """Input that ends only after the watches that it started have ended."""

    def read1(self, size=-1):
        if not (data := super().read1(size)):
            for thread in threading.enumerate():
                if thread.name == "watch":
                    thread.join(60)
        return data


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--rev=1 -- large", "The watch ended at revision 2"),
        ("--rev=3 -- ./missing", "missing: No such file or directory\n"),
        ('--rev=3 -- "a\\x00"', "cannot contain a NUL byte\n"),
    ],
)
def test_a_failed_watch_ends_the_session(pinwheel, small_limit, monkeypatch, arguments, message):
    pinwheel("put", "a", "x" * 100)
    pinwheel("put", "a", "small")
    script = Script(io.BytesIO(f"watch a {arguments}\n".encode()))
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(script))
    ended = pinwheel("watch", "-i")
    assert ended.code != 0
    assert message in ended.err
    assert "EOF" not in ended.err
