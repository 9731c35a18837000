"""Passwords are read without echo, and appear in no error."""

import io

import pytest

from etcd_pinwheel.cli import passwords
from etcd_pinwheel.cli.exits import BadArguments
from etcd_pinwheel.cli.session import Session


@pytest.fixture
def typed(monkeypatch):
    """Let these be typed at the terminal, one after the other."""

    def type_them(*answers):
        waiting = iter(answers)
        monkeypatch.setattr(passwords, "_has_terminal", lambda: True)
        monkeypatch.setattr("getpass.getpass", lambda _prompt: next(waiting))

    return type_them


@pytest.fixture(autouse=True)
def piped(monkeypatch):
    """Give the program an input; it has none until then."""

    def pipe(data=b""):
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(data)))

    pipe()
    return pipe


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


@pytest.mark.parametrize(("given", "password"), [("a b\n", "a"), ("a", "a"), ("\n", "")])
def test_standard_input(piped, given, password):
    piped(given.encode())
    assert passwords.read() == password


def test_a_script_answers_the_questions(piped):
    piped(b"a b\r\ns3cret\ns3cret\n")
    assert passwords.ask("Password") == "a b"
    assert passwords.ask_twice("alice") == "s3cret"


def test_nobody_answers(monkeypatch):
    """As in a job without an input."""
    monkeypatch.setattr(passwords, "_has_terminal", lambda: False)
    with pytest.raises(BadArguments, match="no terminal"):
        passwords.ask("Password")


def test_no_input_is_no_password():
    """As when the file with the password does not exist."""
    with pytest.raises(BadArguments, match="no password"):
        passwords.read()


@pytest.mark.parametrize("user", ["root:", ":s3cret", ":"])
def test_empty_variables_of_a_script_are_no_login(user):
    assert Session({"user": user}).config.username is None


def test_a_refused_user_does_not_show_the_password(pinwheel):
    assert pinwheel("user", "add", "alice:s3cret").code == 0
    ended = pinwheel("user", "add", "alice:s3cret")
    assert ended.code == 1
    assert "s3cret" not in ended.out + ended.err
