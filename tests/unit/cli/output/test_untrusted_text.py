"""Untrusted text cannot control the terminal or forge a line, whichever way it is printed."""

import ast
import io
import json
import logging
import sys
import warnings
from pathlib import Path

import click
import pytest

from etcd_pinwheel import Client, cli
from etcd_pinwheel.cli import __main__, passwords, program
from etcd_pinwheel.cli.exits import Failure
from etcd_pinwheel.cli.output.fields import Bare
from etcd_pinwheel.cli.output.logs import enable_debug_logs
from etcd_pinwheel.cli.output.output import FORMATS, Output
from etcd_pinwheel.cli.output.progress import Progress
from etcd_pinwheel.cli.session import Session
from etcd_pinwheel.client.errors import CallError, Code
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.cli.untrusted_text import ESCAPED, UNTRUSTED, assert_safe


class Terminal(io.TextIOWrapper):
    def __init__(self):
        super().__init__(io.BytesIO(), encoding="utf-8", write_through=True)

    def isatty(self):
        return True

    def take(self):
        """Return and clear the output so far."""
        shown = self.buffer.getvalue().decode()
        self.seek(0)
        self.truncate()
        return shown


@pytest.fixture
def open_terminal(monkeypatch):
    """Connect stdout and stderr to a terminal. pytest would undo it if a fixture did so itself."""

    def connect():
        terminal = Terminal()
        monkeypatch.setenv("NO_COLOR", "1")
        monkeypatch.setattr(sys, "stdout", terminal)
        monkeypatch.setattr(sys, "stderr", terminal)
        return terminal

    return connect


def test_commands_in_every_format(open_terminal):
    with (
        LocalMember("--bcrypt-cost=4", name=UNTRUSTED) as member,
        Client(member.endpoint) as etcd,
    ):
        lease = etcd.leases.grant(600)
        etcd.put(UNTRUSTED, UNTRUSTED.replace("\n", " "), lease=lease.id)
        terminal = open_terminal()

        def shown_by(*words):
            program.run([f"--endpoints={member.endpoint}", *words], "pinwheel")
            shown = terminal.take()
            assert_safe(shown)
            return shown

        assert ESCAPED in shown_by("role", "add", UNTRUSTED)
        assert ESCAPED in shown_by("user", "add", UNTRUSTED, "--no-password")
        assert ESCAPED in shown_by("user", "grant-role", UNTRUSTED, UNTRUSTED)
        assert ESCAPED in shown_by("role", "grant-permission", UNTRUSTED, "read", UNTRUSTED)
        for words in (
            ("get", UNTRUSTED),
            ("lease", "timetolive", "--keys", f"{lease.id:x}"),
            ("member", "list"),
            ("user", "list"),
            ("user", "get", UNTRUSTED),
            ("role", "get", UNTRUSTED),
        ):
            assert ESCAPED in shown_by(*words)
            for form in FORMATS[1:]:
                shown_by(*words, "-w", form)
        (listed,) = json.loads(shown_by("member", "list", "-w", "json"))["members"]
        assert listed["name"] == UNTRUSTED
        assert "title" in shown_by("migrate", "nobody", "--to=d=http://127.0.0.1:1")
        assert "title" in shown_by("get", f"--{UNTRUSTED}")


def test_multiline_text_on_a_terminal(open_terminal):
    """Only values and the program's own text, such as a member's log, keep their newlines."""
    terminal, out = open_terminal(), Output()
    out.line("a\x1b\n\tb")
    out.data(b"a\x1b\n\tb")
    assert terminal.take() == "a\\x1b\n\tb\n" * 2
    out.fields([("Errors", Bare(UNTRUSTED))])
    assert terminal.take() == f'"Errors" : {ESCAPED}\n'


def test_pipes_get_the_exact_bytes(capfdbinary):
    out = Output()
    out.key(UNTRUSTED.encode())
    out.text(f"{UNTRUSTED}\udcff")
    assert capfdbinary.readouterr().out == f"{UNTRUSTED}\n{UNTRUSTED}".encode() + b"\xff\n"


def test_lone_surrogates_in_a_pipe(capfdbinary):
    Output().json(["\ud800", "\udcff"])
    Output().text("\ud800")
    assert capfdbinary.readouterr().out == b'["\\ud800","\\udcff"]\n\\ud800\n'


@pytest.mark.parametrize(
    "error",
    [
        Failure(UNTRUSTED),
        click.UsageError(UNTRUSTED),
        FileNotFoundError(2, "No such file or directory", UNTRUSTED),
        CallError(f"etcdserver: {UNTRUSTED}", code=Code.UNKNOWN),
        CallError("not sent", code=Code.UNAVAILABLE, reasons={"http://a:1": UNTRUSTED}),
    ],
    ids=["failure", "usage", "file", "server", "transport"],
)
def test_errors_and_warnings(error, monkeypatch, capfd):
    def fail(*_, **__):
        warnings.simplefilter("always")
        warnings.warn(UNTRUSTED, stacklevel=1)
        raise error

    monkeypatch.setattr(program.program, "main", fail)
    assert program.run([], "pinwheel") == 1
    shown = capfd.readouterr().err
    assert_safe(shown)
    assert (shown.count("title"), shown.count("\nError: ")) == (2, 1)


def test_crashes(capfd):
    __main__._print_crash(ValueError, ValueError(UNTRUSTED), None)
    shown = capfd.readouterr().err
    assert_safe(shown)
    assert shown.startswith("ValueError: x")


def test_progress(open_terminal):
    terminal = open_terminal()
    Progress().update(None, UNTRUSTED)
    assert terminal.take() == f"\r\x1b[K{ESCAPED}"


def test_password_prompts(open_terminal, monkeypatch):
    monkeypatch.setattr(sys, "stdin", open_terminal())
    monkeypatch.setattr(passwords, "has_terminal", lambda: True)
    monkeypatch.setattr("getpass.getpass", lambda prompt: prompt)
    assert passwords.ask(UNTRUSTED) == f"{ESCAPED}: "


@pytest.mark.parametrize("is_debug", [True, False])
def test_logs(is_debug, monkeypatch, capfd):
    package = logging.getLogger("etcd_pinwheel")
    level = package.level
    with monkeypatch.context() as patch, Session({}):
        patch.setattr(logging.getLogger(), "handlers", [])
        if is_debug:
            enable_debug_logs()
        package.error("%s", UNTRUSTED, exc_info=ValueError(UNTRUSTED))
    package.setLevel(level)
    shown = capfd.readouterr().err
    assert_safe(shown)
    assert f"{ESCAPED}\n  ValueError: x" in shown


def test_commands_write_lines_to_stderr_only_through_the_escaping_functions():
    root = Path(cli.__file__).parent
    sources = {path: path.read_text() for path in root.rglob("*.py") if path.name != "stderr.py"}
    direct = [
        f"{path.relative_to(root)}:{node.lineno}"
        for path, source in sources.items()
        if "err=True" in source
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Call) and [each.arg for each in node.keywords] == ["err"]
    ]
    assert direct == []
