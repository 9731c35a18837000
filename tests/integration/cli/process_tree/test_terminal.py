"""A command under a lock uses the terminal as if the shell had started it."""

import os
import shlex
import sys

import psutil
import pytest

from tests.support.terminal_programs import is_running
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

LOGIN = "import os, sys; os.login_tty(0); os.execvp(sys.argv[1], sys.argv[1:])"
REPL = """
import os, select, signal
reader, writer = os.pipe()
os.set_blocking(writer, False)
signal.set_wakeup_fd(writer)  # one byte per signal
signal.signal(signal.SIGINT, lambda *_: os.write(1, b"interrupted\\n"))
os.write(1, b"ready\\n")
while not select.select([0], [], [], 0.1)[0]:
    pass  # a signal that arrives just before a blocking read would not be handled until it ends
line = input()
print("got", line, "after", len(os.read(reader, 100)))
"""


class Terminal:
    """An interactive bash on a pseudoterminal."""

    def __init__(self, scripts):
        self._scripts = scripts
        self._screen = ""
        self._keyboard, device = os.openpty()
        os.set_blocking(self._keyboard, False)
        bash = ["bash", "--norc", "--noediting", "+o", "history", "-i"]
        scripts.environment["PS1"] = "prompt> "
        scripts.spawn([sys.executable, "-ISc", LOGIN, *bash], stdin=device)
        os.close(device)
        self.expect("prompt> ")

    def run(self, script, rest=""):
        (self._scripts.directory / "run").write_text(
            f"exec {shlex.join(self._scripts.words(script))}"
        )
        self.type(f"sh run{rest}\n")

    def type(self, keys):
        os.write(self._keyboard, keys.encode())

    def expect(self, text):
        def is_shown():
            self._screen += os.read(self._keyboard, 4096).decode()
            return text in self._screen

        if text not in self._screen:
            eventually(is_shown, ignoring=BlockingIOError, message=lambda: self._screen)
        self._screen = self._screen.partition(text)[2]

    def expect_exit_code(self, code):
        self.expect("prompt> ")
        self.type("echo code=$?.\n")
        self.expect(f"code={code}.")

    def hang_up(self):
        if self._keyboard is not None:
            os.close(self._keyboard)
        self._keyboard = None


@pytest.fixture
def terminal(scripts):
    opened = Terminal(scripts)
    yield opened
    opened.hang_up()


def test_a_repl_gets_ctrl_c_once_and_survives_it(scripts, terminal):
    (scripts.directory / "repl.py").write_text(REPL)
    terminal.run(f"exec {sys.executable} -IS repl.py")
    terminal.expect("ready")
    terminal.type("\x03")
    terminal.expect("interrupted")
    assert scripts.is_locked()
    terminal.type("hello\n")
    terminal.expect("got hello after 1")
    terminal.expect_exit_code(0)


def test_ctrl_z_and_fg_in_a_pipeline_with_a_prompt_on_the_terminal(scripts, terminal):
    terminal.run("echo $$ > shell.pid; read word < /dev/tty; echo got $word", " | tr a-z A-Z")
    shell = scripts.process("shell")
    terminal.type("\x1a")
    terminal.expect("Stopped")
    eventually(lambda: shell.status() == psutil.STATUS_STOPPED)
    terminal.type("fg\n")
    eventually(lambda: shell.status() != psutil.STATUS_STOPPED)
    terminal.type("secret\n")
    terminal.expect("GOT SECRET")
    terminal.expect_exit_code(0)


def test_ctrl_backslash_stops_the_tree_and_releases_the_lock(scripts, terminal):
    terminal.run('ulimit -c 0; sh -c "$work" child & wait')
    child = scripts.process("child")
    terminal.type("\x1c")
    terminal.expect_exit_code(131)
    assert not is_running(child)
    assert not scripts.is_locked()


def test_a_hangup_stops_the_tree_and_releases_the_lock(scripts, terminal):
    terminal.run("""sh -c "trap '' HUP; $work" child; exit""")
    child = scripts.process("child")
    terminal.hang_up()
    eventually(lambda: not scripts.is_locked())  # long before the lease would expire
    assert not is_running(child)
