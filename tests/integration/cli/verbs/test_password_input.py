"""Password prompts on a real terminal."""

import io
import os
import shutil
import subprocess
import sys

import pytest


@pytest.fixture(autouse=True)
def piped(monkeypatch):
    """Give the program an input; it has none until then."""

    def pipe(data=b""):
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BufferedReader(io.BytesIO(data))))

    pipe()
    return pipe


@pytest.mark.process
@pytest.mark.skipif(not shutil.which("setsid"), reason="needs a separate terminal")
def test_a_password_is_prompted_at_a_terminal(etcd_member):
    """What is typed does not appear."""
    keyboard, terminal = os.openpty()
    command = (sys.executable, "-m", "etcd_pinwheel.cli", "--endpoints", etcd_member.endpoint)
    words = ("setsid", "--ctty", "--wait", *command, "user", "add", "alice")
    with subprocess.Popen(words, stdin=terminal, stdout=terminal, stderr=terminal) as process:
        os.close(terminal)
        shown = typed_at(keyboard, [b"s3cret\n", b"s3cret\n"])
        assert process.wait(30) == 0
    os.close(keyboard)
    assert shown.splitlines() == [
        b"Password of alice: ",
        b"Type password of alice again for confirmation: ",
        b"User alice created",
    ]


def typed_at(keyboard, answers):
    """Answer each question; return what the terminal has shown when the program has ended."""
    shown = b""
    while True:
        try:
            seen = os.read(keyboard, 4096)
        except OSError:  # so Linux says that nobody has the terminal open any more
            return shown
        shown += seen
        if not seen:
            return shown
        if answers and shown.endswith(b": "):
            os.write(keyboard, answers.pop(0))
