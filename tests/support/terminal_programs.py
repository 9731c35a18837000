"""Run programs as a user at a terminal does, on any operating system."""

import os
import shutil
import signal
import subprocess
import sys
import sysconfig
from contextlib import contextmanager, suppress

import psutil

from .waiting import eventually

WINDOWS = sys.platform == "win32"
PINWHEEL = shutil.which("pinwheel", path=sysconfig.get_path("scripts"))
PYTHON = (sys.executable, "-u", "-c")
TIMEOUT_SECONDS = 100

# Windows sends Ctrl-C only to the sender's own console, so a helper joins the program's.
_PRESS_CTRL_C = """
import ctypes, sys
kernel32 = ctypes.windll.kernel32
kernel32.FreeConsole()
assert kernel32.AttachConsole(int(sys.argv[1])), ctypes.WinError()
assert kernel32.SetConsoleCtrlHandler(None, True), ctypes.WinError()
assert kernel32.GenerateConsoleCtrlEvent(0, 0), ctypes.WinError()
"""
_OWN_TERMINAL = (
    {"creationflags": subprocess.CREATE_NO_WINDOW} if WINDOWS else {"start_new_session": True}
)


def run(*command, stdin=None, exit_code=0, **options):
    """Run a program to its end, check its exit code, and return its stdout and stderr as text."""
    options |= {"stdin": subprocess.DEVNULL} if stdin is None else {"input": stdin}
    done = subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **_OWN_TERMINAL, **options
    )
    output = done.stdout.decode().replace("\r\n", "\n")
    assert done.returncode == exit_code, output
    return output


class Foreground:
    """A running program with its own console or process group."""

    def __init__(self, process, log):
        self.process = process
        self.tree = {psutil.Process(process.pid)}
        self._log = log

    @property
    def output(self):
        return self._log.read_text("utf-8", "replace")

    def wait_until(self, condition):
        """Wait for a condition. Fail at once if the program exits."""
        eventually(
            lambda: self.process.poll() is not None or condition(),
            TIMEOUT_SECONDS,
            message=lambda: self.output,
            interval_seconds=0.1,
        )
        assert self.process.poll() is None, self.output

    def wait_for(self, text):
        self.wait_until(lambda: text in self.output)

    def press_ctrl_c(self):
        """Interrupt the program, wait until all of its processes end, and return its exit code."""
        self._find_descendants()
        if WINDOWS:
            run(*PYTHON, _PRESS_CTRL_C, str(self.process.pid))
        else:
            os.killpg(self.process.pid, signal.SIGINT)
        eventually(
            lambda: self.process.poll() is not None and not any(map(is_running, self.tree)),
            message=lambda: f"{list(filter(is_running, self.tree))}\n{self.output}",
            interval_seconds=0.1,
        )
        # Under Wine, Python's write to asyncio's wakeup socket fails if another one is in progress.
        assert "Traceback" not in self.output.replace("signal wakeup fd:\nTraceback", "")
        code = self.process.returncode
        return code if code >= 0 else 128 - code

    def kill(self):
        self._find_descendants()
        for each in filter(is_running, self.tree):
            with suppress(psutil.Error):
                each.kill()

    def _find_descendants(self):
        if self.process.poll() is None:
            with suppress(psutil.NoSuchProcess):
                self.tree.update(psutil.Process(self.process.pid).children(recursive=True))


def is_running(process):
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@contextmanager
def foreground(directory, *command, stdin=b""):
    """Start a program in a directory. Its temporary files go to the subdirectory ``temp``."""
    log, temp = directory / "output.log", directory / "temp"
    temp.mkdir()
    with (
        log.open("wb") as output,
        subprocess.Popen(
            command,
            cwd=directory,
            env=os.environ | {"TMPDIR": str(temp)},
            stdin=subprocess.PIPE,
            stdout=output,
            stderr=output,
            **_OWN_TERMINAL,
        ) as process,
    ):
        program = Foreground(process, log)
        try:
            process.stdin.write(stdin)
            process.stdin.close()
            yield program
        finally:
            program.kill()
