"""Passwords from a file or a function."""

import os

import pytest

from etcd_pinwheel import Client, Config, ConfigError, NotSent
from etcd_pinwheel.client.auth.sources import MAX_FILE_BYTES, password_file_reader
from etcd_pinwheel.client.config import resolve_config
from etcd_pinwheel.console.access.sessions import as_user


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("ending", ["", "\n", "\r\n", "\n\n"])
def test_a_file_as_editors_save_it(tmp_path, encoding, ending):
    (file := tmp_path / "password").write_bytes(f" sésame {ending}".encode(encoding))
    assert password_file_reader(file)() == " sésame "


def error_of_login(**settings):
    with (
        Client("127.0.0.1:1", username="app", **settings) as etcd,
        pytest.raises(NotSent) as raised,
    ):
        etcd.get("k", timeout=30)
    return str(raised.value)


@pytest.mark.parametrize(
    ("contents", "problem"),
    [
        (None, "cannot be read"),
        (b"\n", "must contain one line"),
        (b"# comment\nhunter2\n", "must contain one line"),
        (b"hunter2\xff", "is not UTF-8"),
        pytest.param(b"hunter2" * MAX_FILE_BYTES, "is larger than", id="large"),
    ],
)
def test_an_unusable_file_is_named_but_not_quoted(tmp_path, contents, problem):
    file = tmp_path / "password"
    if contents is not None:
        file.write_bytes(contents)
    message = error_of_login(password_file=file)
    assert f"password_file: {file} {problem}" in message
    assert "hunter2" not in message


def test_a_function_that_fails():
    failure = error_of_login(password_provider=lambda: {}["x"])
    assert "the function 'password_provider' failed: KeyError" in failure
    assert "non-empty string; got bytes" in error_of_login(password_provider=lambda: b"bytes")


def test_a_relative_file_is_resolved_once(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert Config(username="u", password_file="f").password_file == str(tmp_path / "f")


@pytest.mark.parametrize(
    ("settings", "field"),
    [
        ({"password_file": "f"}, "username"),
        ({"username": "u", "password": "p", "password_file": "f"}, "password_file"),
        ({"username": "u", "password_file": 3}, "password_file"),
        ({"username": "u", "password": str}, "password"),
        ({"username": "u", "password_provider": "p"}, "password_provider"),
        ({"username": "u", "password_file": "f", "password_provider": str}, "password_provider"),
        ({"token": "t", "password_file": "f"}, "token"),
    ],
)
def test_invalid_combinations(settings, field):
    with pytest.raises(ConfigError, match=f"^{field}: "):
        Config(**settings)


def test_a_higher_source_replaces_the_other_form():
    environ = {"ETCD_PINWHEEL_USERNAME": "u", "ETCD_PINWHEEL_PASSWORD_FILE": "f"}
    from_file = resolve_config(environ=environ)
    typed = resolve_config(environ=environ, arguments={"password": "p"})
    from_url = resolve_config(typed, arguments={"endpoints": "etcd://u@host?password_file=g"})
    configs = from_file, typed, from_url, as_user(from_file, "visitor", "q")
    assert [(each.password, each.password_file) for each in configs] == [
        (None, os.path.abspath("f")),
        ("p", None),
        (None, os.path.abspath("g")),
        ("q", None),
    ]
