"""Passwords are read without echo, and appear in no error."""

import os
import sys
from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import Client
from etcd_pinwheel.cli import passwords
from etcd_pinwheel.cli.exits import BadArguments, Failure
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.cli.session import Session
from tests.support.cli.fixtures import piped_input


@pytest.fixture
def typed(monkeypatch):
    """Let these be typed at the terminal, one after the other."""

    def type_them(*answers):
        waiting = iter(answers)
        monkeypatch.setattr(passwords, "has_terminal", lambda: True)
        monkeypatch.setattr("getpass.getpass", lambda _prompt: next(waiting))

    return type_them


pytestmark = pytest.mark.usefixtures("piped")


def test_a_new_password_is_typed_twice(typed):
    typed("s3cret", "s3cret")
    assert passwords.ask_twice("alice") == "s3cret"


@pytest.mark.parametrize("answers", [("s3cret", "other"), ("", "")])
def test_typing_errors(typed, answers):
    typed(*answers)
    with pytest.raises(BadArguments) as refused:
        passwords.ask_twice("alice")
    assert "s3cret" not in str(refused.value)


def test_nothing_is_typed(typed, monkeypatch):
    typed()
    monkeypatch.setattr("getpass.getpass", lambda _prompt: input())  # raises as after Ctrl-D
    with pytest.raises(BadArguments, match="no password was typed"):
        passwords.ask("Password")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("ending", ["", "\n", "\r\n", "\r", "\r\n\r\n"])
def test_password_file_as_editors_save_it(piped, capsys, encoding, ending):
    for read in (passwords.read, lambda: passwords.ask("Password")):
        piped(f"s3crét上{ending}".encode(encoding))
        assert read() == "s3crét上"
    assert capsys.readouterr() == ("", "")


@pytest.mark.parametrize(
    ("data", "password", "warning"),
    [
        (b"s3cret horse\n", "s3cret horse", "etcdctl uses only the first word"),
        (b"s3cret horse\ns3cret horse\n", "s3cret horse", "etcdctl uses only the first word"),
        (b"s3cret \r\n", "s3cret", "whitespace around"),  # echo s3cret > file, in cmd.exe
        (b"\ts3cret\n", "s3cret", "whitespace around"),
        (b"s3cret\nlogin: alice\n", "s3cret", "only the first is used"),  # from pass show
    ],
)
def test_new_password_that_needs_a_warning(piped, capsys, data, password, warning):
    piped(data)
    assert passwords.read() == password
    (line,) = capsys.readouterr().err.splitlines()
    assert warning in line
    assert "s3cr" not in line


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (b"\xef\xbb\xbf", "standard input is empty"),
        (b"\n", "line 1 of standard input is blank"),
        (b" \r\ns3cret\r\n", "line 1 of standard input is blank"),
        ("s3crét".encode("cp1252"), "not UTF-8; save the file as UTF-8"),
        ("s3cret".encode("utf-16")[:-1], "not UTF-8; save the file as UTF-8"),
        ("s3cret\u200b".encode(), "invisible character U.200B"),
        (b"s3cret\rother\r", "invisible character U.000D"),
        (b"# for alice\ns3cret\n", "pass only the line with the password"),
    ],
)
def test_rejected_password_file(piped, data, problem):
    piped(data)
    with pytest.raises(Failure, match=problem) as caught:
        passwords.read()
    assert "s3cr" not in str(caught.value)


@pytest.mark.parametrize("password", ["s3cret ", " s3cret", "s3cret\u200b"])
def test_login_sends_hidden_characters_with_a_warning(piped, capsys, password):
    piped(f"{password}\n".encode())
    assert passwords.ask("Password") == password
    assert "remove it if that is unintended" in capsys.readouterr().err


def test_blank_line_is_not_skipped_for_a_login(piped):
    piped(b"\ns3cret\n")
    with pytest.raises(BadArguments, match="line 1 of standard input is blank"):
        passwords.ask("Password")


def test_password_file_without_the_flag(piped, monkeypatch):
    monkeypatch.setattr(passwords, "has_terminal", lambda: False)
    piped(b"s3cret\n")
    with pytest.raises(BadArguments, match="pass --interactive=false"):
        passwords.ask_twice("alice")


def test_pipe_that_stays_open(monkeypatch):
    reading, writing = os.pipe()
    with open(reading, encoding="utf-8") as stdin, open(writing, "wb", buffering=0) as pipe:
        monkeypatch.setattr(sys, "stdin", stdin)
        pipe.write("s3cret\r\n".encode("utf-16"))
        assert passwords.read() == "s3cret"


@given(st.binary() | st.text().map(lambda text: text.encode("utf-16")))
def test_any_input_is_a_visible_password_or_rejected(data):
    with piped_input(data), suppress(Failure):
        password = passwords.read()
        assert password.encode()
        assert password == password.strip()
        assert not set(password) & set("\0\r\n\ufeff")


def test_one_file_creates_a_user_and_logs_in(pinwheel, piped, etcd_member):
    password_file = "\ufeffcorrect horse\r\n".encode()
    piped(password_file)
    assert pinwheel("user", "add", "root", "--interactive=false").code == 0
    assert pinwheel("auth", "enable").code == 0
    piped(password_file)
    assert pinwheel("--user=root", "user", "add", "alice:old").code == 0
    piped(b"battery staple\n" + password_file)  # the new password comes first, as in etcdctl
    ended = pinwheel("--user=root", "user", "passwd", "alice", "--interactive=false")
    assert (ended.code, "several lines" in ended.err) == (0, False)
    with Client(etcd_member.endpoint, username="alice", password="battery staple") as client:
        assert client.auth.roles_of("alice") == ()


@pytest.mark.parametrize(
    "command",
    [
        "user add alice:s3cr\udce9t",
        "user add alice --new-user-password=s3cr\udce9t",
        "user grant-role alice r\udcf4le",
        "role grant-permission r\udcf4le read a",
    ],
)
def test_argument_that_is_not_utf_8(capsys, command):
    assert run(command.split(), "pinwheel") == 128
    assert "must be UTF-8" in capsys.readouterr().err


def test_a_script_answers_the_prompts(piped):
    piped(b"a b\r\ns3cret\ns3cret\n")
    assert passwords.ask("Password") == "a b"
    assert passwords.ask_twice("alice") == "s3cret"


def test_unanswered_prompts_fail(monkeypatch):
    """As in a job without an input."""
    monkeypatch.setattr(passwords, "has_terminal", lambda: False)
    with pytest.raises(BadArguments, match="no terminal"):
        passwords.ask("Password")


def test_empty_input_is_not_a_password():
    """As when the file with the password does not exist."""
    with pytest.raises(BadArguments, match="no password"):
        passwords.read()


@pytest.mark.parametrize("user", ["root:", ":s3cret", ":"])
def test_empty_variables_do_not_cause_a_login(user):
    assert Session({"user": user}).config.username is None


def test_a_rejected_user_does_not_show_the_password(pinwheel):
    assert pinwheel("user", "add", "alice:s3cret").code == 0
    ended = pinwheel("user", "add", "alice:s3cret")
    assert ended.code == 1
    assert "s3cret" not in ended.out + ended.err
