"""Settings files as users save them load correctly, or fail with a message that names the cause."""

from pathlib import Path
from typing import Any

import pytest
from dotenv import dotenv_values

from etcd_pinwheel import Config, ConfigError, InvalidArgument
from etcd_pinwheel.client.recipes.configuration.files import (
    load_settings,
    read_defaults,
    save_settings,
)

VALUES = {"name": "Jürgen", "ratio": 0.5, "db": {"size": 10}}
TEXTS = {
    "s.toml": 'name = "Jürgen"\nratio = 0.5\n[db]\nsize = 10\n',
    "s.yaml": "name: Jürgen\nratio: 0.5\ndb:\n  size: 10\n",
    "s.json": '{"name": "Jürgen", "ratio": 0.5, "db": {"size": 10}}\n',
    "s.env": "NAME=Jürgen\nratio=0.5\nexport DB__SIZE=10\n",
    "s.properties": "name=Jürgen\nratio: 0.5\ndb.size 1\\\n  0\n",
}
ENCODINGS = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"]


def expected(name: str) -> dict[str, Any]:
    """Two formats hold only strings. The model converts them to numbers."""
    as_text = {"name": "Jürgen", "ratio": "0.5", "db": {"size": "10"}}
    return as_text if name.endswith(("env", "properties")) else VALUES


@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize("name", TEXTS)
def test_encodings_and_line_ends(name: str, encoding: str, tmp_path: Path) -> None:
    file = tmp_path / name
    for line_end in ("\n", "\r\n", "\r"):
        file.write_bytes(TEXTS[name].replace("\n", line_end).encode(encoding))
        assert load_settings(file) == expected(name)


@pytest.mark.parametrize("name", TEXTS)
def test_other_code_pages_require_an_encoding(name: str, tmp_path: Path) -> None:
    file = tmp_path / name.upper()
    file.write_bytes(TEXTS[name].encode("cp1252"))
    with pytest.raises(InvalidArgument, match=r"the file is not UTF-8.*encoding="):
        load_settings(file)
    assert load_settings(file, encoding="cp1252") == expected(name)
    with pytest.raises(InvalidArgument, match="unknown encoding 'klingon'"):
        load_settings(file, encoding="klingon")


def test_empty_files_have_no_settings(tmp_path: Path) -> None:
    for name in TEXTS:
        (tmp_path / name).write_text("\n")
        assert load_settings(tmp_path / name) == {}
    (tmp_path / ".env").write_text("A=1")
    assert read_defaults(tmp_path / ".env") == {"a": "1"}
    assert (read_defaults(None), read_defaults({"a": 1})) == ({}, {"a": 1})


def test_env_variable_expansion_matches_python_dotenv(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOST_OF_DB", "db1")
    monkeypatch.setenv("DB_USER", "not from here")
    file = tmp_path / ".env"
    file.write_text(
        "DB_USER=ann\nURL=postgres://${DB_USER}@${HOST_OF_DB}:${PORT_OF_DB:-5432}/shop\n"
        'QUOTED="${DB_USER}"\nPRICE=$5\nDB_USER=${DB_USER}a\n'
    )
    found = load_settings(file)
    assert found["url"] == "postgres://ann@db1:5432/shop"
    assert found == {name.lower(): value for name, value in dotenv_values(file).items()}


def test_undefined_env_variable_is_rejected(tmp_path: Path) -> None:
    file = tmp_path / ".env"
    file.write_text("A=x${NOT_SET_ANYWHERE}")
    with pytest.raises(InvalidArgument) as caught:
        load_settings(file)
    problem = "line 1: ${NOT_SET_ANYWHERE} is not set earlier in the file or in the environment"
    advice = "set it, give it a default, or use a .yaml file for literal values"
    assert str(caught.value) == f"{file}: {problem}; {advice}"
    (tmp_path / "s.yaml").write_text("a: 'x${NOT_SET_ANYWHERE}'")
    assert load_settings(tmp_path / "s.yaml", placeholders="keep") == {"a": "x${NOT_SET_ANYWHERE}"}


@pytest.mark.parametrize(
    ("name", "text"),
    [
        *((name, "A=1") for name in (".env.production", ".env.prod.local", "app.env.example")),
        *((name, "A=1") for name in (".env-staging", ".env_local", "env.sample", ".flaskenv")),
        (".env.json", '{"a": "1"}'),
        ("app.YML.dist", "a: '1'"),
        ("app.properties.example", "a=1"),
    ],
)
def test_the_name_selects_the_format(name, text, tmp_path):
    (tmp_path / name).write_text(text)
    assert load_settings(tmp_path / name) == {"a": "1"}


@pytest.mark.parametrize("name", ["env", "env.py", ".envrc", "app.json.gz", "app.yaml.j2", "conf"])
def test_other_names_require_a_format(name, tmp_path):
    with pytest.raises(InvalidArgument, match="name the format"):
        save_settings({"a": 1}, tmp_path / name)
    save_settings({"a": 1}, tmp_path / name, format="toml")
    assert load_settings(tmp_path / name, format="toml") == {"a": 1}


@pytest.mark.parametrize("option", ["format", "dotted_names"])
def test_an_invalid_option_is_rejected(option, tmp_path):
    with pytest.raises(InvalidArgument, match=f"{option} must be .*; got 'xml'"):
        load_settings(tmp_path / "a.json", **{option: "xml"})


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("s.json", '{"a": 1, "a": 2}', "duplicate key 'a'"),
        ("s.json", "[1]", "must be a mapping"),
        ("s.json", '{\n# more load\n"a": 1}', "line 2 has a comment"),
        ("s.json", '{"a": {{ size }}}', "line 1 has {{ size }}: fill in the template"),
        ("s.toml", "a = 1\nb = {{ size }}", "line 2 has {{ size }}: fill in the template"),
        ("s.json", "{“a”: 1}", "typographic quotes"),
        ("s.toml", "a\N{NO-BREAK SPACE}= 1", "non-breaking"),
        ("s.toml", '```\na = "1"\n```', "remove the lines"),
        ("s.yaml", "a: 1\n\tb: 2", r"at line 2"),
        ("s.yaml", "a: 1\na: 2", "duplicate"),
        ("s.env", "A=1\nA__B=2", "'A__B' is nested under 'A', which already has a value"),
        ("s.env", "A__B=2\nA=1", "'A__B' is nested under 'A', which already has a value"),
        ("s.env", "A=1\na=2", "'a' and 'A' are the same setting"),
        ("s.env", "A", "line 1 must have the form"),
        ("s.env", "A=1\n\n\nB='1", "line 4 must have the form"),
        ("s.properties", "a=1\ndir=C:\\users", r"line 2 has a \\u without four hex digits"),
        ("s.properties", "a.b=1\na[b]=2", r"a\.b is set twice"),
        ("s.xml", "a=1", "must end in one of .*format='yaml'"),
        ("s.json", " " * 4_000_001, "at most 4,000,000 bytes"),
    ],
)
def test_errors_name_the_file_and_cause(name: str, text: str, message: str, tmp_path: Path) -> None:
    (tmp_path / name).write_text(text)
    with pytest.raises(InvalidArgument, match=message) as caught:
        load_settings(tmp_path / name)
    assert name in str(caught.value)


def test_a_duplicate_key_is_reported_without_its_values(tmp_path: Path) -> None:
    (tmp_path / "s.yaml").write_text("password: hunter2\npassword: hunter3")
    with pytest.raises(
        InvalidArgument, match=r'found duplicate key "password" \(at line 2, column 1\)'
    ):
        load_settings(tmp_path / "s.yaml")


@pytest.mark.parametrize("load", [load_settings, Config.from_toml])
@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("s.toml", b'password = "hunter2"\nb = \n'),
        ("s.toml", b'password = "hunter2\xe9"'),
        ("s.json", b'{"password": "hunter2" "b": 1}'),
        ("s.json", b'{"password": "hunter2" /* c */ "b": 1}'),
        ("s.yaml", b"password: 'hunter2\nb: 1"),
        ("s.yaml", b"password: *hunter2"),
        ("s.yaml", b"password: !hunter2"),
        ("s.yaml", b"password: !!int hunter2"),
    ],
)
def test_no_error_in_the_chain_holds_a_password(load, name, data, tmp_path):
    (tmp_path / name).write_bytes(data)
    with pytest.raises((InvalidArgument, ConfigError)) as caught:
        load(tmp_path / name)
    error = caught.value
    while error is not None:
        assert "hunter2" not in f"{error} {error!r} {vars(error)}"
        error = error.__cause__ or error.__context__


@pytest.mark.parametrize("name", ["a.properties", ".env"])
@pytest.mark.parametrize("key", ["名", "开关", "开㴀"])  # they pass for UTF-8 or for UTF-16BE
def test_utf_16_that_cannot_be_recognized_is_rejected(tmp_path, name, key):
    """Without a byte-order mark, only a first character from Latin-1 shows the encoding."""
    (file := tmp_path / name).write_bytes(f"{key}=1\nb=2\n".encode("utf-16-le"))
    with pytest.raises(InvalidArgument, match=r"null characters.*utf-16-le"):
        load_settings(file)
    assert load_settings(file, encoding="utf-16-le") == {key: "1", "b": "2"}


@pytest.mark.parametrize(("codec", "encoding"), [("utf-16", None), ("utf-16-le", "utf-16-le")])
def test_utf_16_with_a_known_byte_order_needs_no_delimiter(tmp_path, codec, encoding):
    (file := tmp_path / "a.properties").write_bytes("city Zürich".encode(codec))
    assert load_settings(file, encoding=encoding) == {"city": "Zürich"}
