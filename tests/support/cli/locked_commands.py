"""Shell scripts that run under ``pinwheel lock`` or ``once``, and the processes that they start."""

import os
import signal
import subprocess
import sys
from contextlib import ExitStack, suppress

import psutil
import pytest

from tests.support.terminal_programs import PINWHEEL, is_running
from tests.support.waiting import TIMEOUT_SECONDS, eventually

PRELUDE = """
note() { echo $2 > $1.new; mv $1.new $1.pid; }
work='echo $$ > $0.new; mv $0.new $0.pid; exec sleep 300'
"""
"""``sh -c "$work" NAME`` is a program that notes its process ID and runs until it is stopped."""

FROZEN = (
    sys.executable,
    "-c",
    "import sys; from etcd_pinwheel.cli.__main__ import main;"
    "sys.frozen = True; sys.executable = 'no-interpreter'; sys.exit(main())",
)
"""``pinwheel`` as PyInstaller runs it. As on macOS, it has no supervisor."""


class Scripts:
    """The scripts of one test, which share a directory and the lock name ``job``."""

    def __init__(self, directory, endpoint, etcd, cleanup):
        self.directory = directory
        self.etcd = etcd
        self.environment = os.environ | {"ETCDCTL_ENDPOINTS": endpoint}
        self._cleanup = cleanup
        os.mkfifo(directory / "gate")
        self._gate = os.open(directory / "gate", os.O_RDWR)
        cleanup.callback(os.close, self._gate)

    def words(self, script, verb="lock", ttl=60, program=(PINWHEEL,)):
        period = ["--period=today"] if verb == "once" else []
        return [*program, verb, f"--ttl={ttl}", *period, "job", "--", "sh", "-c", PRELUDE + script]

    def start(self, script, **options):
        return self.spawn(self.words(script, **options))

    def spawn(self, words, **streams):
        streams = streams or {"stdin": subprocess.DEVNULL, "stderr": subprocess.PIPE}
        process = subprocess.Popen(
            words, cwd=self.directory, env=self.environment, start_new_session=True, **streams
        )
        self._cleanup.enter_context(process)
        self._cleanup.callback(process.kill)
        return process

    def process(self, name):
        """Wait until a script has noted a process, and return that process."""
        text = eventually((self.directory / f"{name}.pid").read_text, ignoring=FileNotFoundError)
        process = psutil.Process(int(text))
        self._cleanup.callback(_kill, process)
        return process

    def wait_for(self, name):
        eventually((self.directory / name).exists)

    def open_gate(self):
        """Let one ``read _ < gate`` return."""
        os.write(self._gate, b"\n")

    def is_locked(self):
        return bool(self.etcd.get_prefix("job/"))

    def lose_lock(self):
        (lease,) = self.etcd.leases.list()
        self.etcd.leases.revoke(lease)

    def finish(self, holder, *processes):
        """Return ``pinwheel``'s exit code, and check that these processes did not outlive it."""
        code = holder.wait(TIMEOUT_SECONDS)
        assert not any(map(is_running, processes))
        return code


def _kill(process):
    with suppress(psutil.NoSuchProcess):
        process.kill()


@pytest.fixture
def scripts(tmp_path, etcd_member, etcd_client):
    with ExitStack() as cleanup:
        # Under `&` or nohup, pytest ignores these. Its children inherit that, but not a handler.
        for number in (signal.SIGHUP, signal.SIGQUIT):
            if signal.getsignal(number) == signal.SIG_IGN:
                signal.signal(number, lambda *_: None)
                cleanup.callback(signal.signal, number, signal.SIG_IGN)
        yield Scripts(tmp_path, etcd_member.endpoint, etcd_client, cleanup)
