"""Syntax checks and language detection for the code editor."""

import json
import re
import threading

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.client.errors import InvalidArgument
from etcd_pinwheel.console import syntax
from etcd_pinwheel.console.fields import Fields
from etcd_pinwheel.console.syntax import MAX_CHARACTERS, check_syntax, language_of, preview

ALIAS_BOMB = "a0: &a0 [x]\n" + "".join(
    f"a{n}: &a{n} [*a{n - 1}, *a{n - 1}]\n" for n in range(1, 80)
)


@pytest.mark.parametrize(
    ("language", "text"),
    [
        ("text", "{"),
        ("json", " \n"),
        ("json", '{"a": [1, "NaN", "\\"[", null]}'),
        pytest.param("json", "1" * 5000, id="long number"),
        pytest.param("json", "[" * 100 + "]" * 100, id="nesting at the limit"),
        ("yaml", "a: !Ref b\nc: !!python/object:os.system x"),
        ("yaml", "a: 1\n---\na: 2\n"),
        ("yaml", "a:\t1\t# comment"),
        ("yaml", "1: a\n'1': a\nb: {b: b}"),
        ("yaml", "a: &a {x: 1}\nb:\n  <<: *a\n  <<: *a"),
        ("yaml", "date: 0000-00-00"),
        ("yaml", "%YAML 1.2\n---\na: 1"),
        pytest.param("yaml", ALIAS_BOMB, id="alias bomb"),
    ],
)
def test_valid_text_has_no_problem(language, text):
    assert check_syntax(text, language) is None


@pytest.mark.parametrize(
    ("language", "text", "expected"),
    [
        ("json", '{\n  "a": 1,\n}', (2, 9, "trailing-comma")),
        ("json", '{\r\n  "a": 1\r\n  "b": 2}', (3, 3, "expected-comma")),
        ("json", '{"😀": x}', (1, 7, "expected-value")),
        ("json", "{a: 1}", (1, 2, "expected-name")),
        ("json", '{"a" 1}', (1, 6, "expected-colon")),
        ("json", '{"a": "b\n}', (1, 9, "unclosed-string")),
        ("json", '"\\x"', (1, 2, "bad-escape")),
        ("json", "{} {}", (1, 4, "extra-data")),
        ("json", "{\n// why\n}", (2, 1, "comment")),
        ("json", "[1, -Infinity]", (1, 5, "not-a-number")),
        ("json", "[x, NaN]", (1, 2, "expected-value")),
        pytest.param("json", "[" * 100_000, (1, 101, "too-deep"), id="deep JSON"),
        ("yaml", "a: 1\n  b: 2", (2, 4, "unexpected-colon")),
        ("yaml", "a:\n    b: 1\n  c: 2", (3, 3, "indentation")),
        ("yaml", "a: 1\nb:2\nc: 3", (2, 1, "expected-colon")),
        ("yaml", "a: 'b\nc: 3\n", (1, 4, "unclosed-string")),
        ("yaml", "a: [1, 2\nb: 3", (2, 2, "expected-comma")),
        ("yaml", "a:\n\tb: 1", (2, 1, "tab")),
        ("yaml", "a: @b", (1, 4, "reserved-character")),
        ("yaml", "a: &x 1\n---\nb: *x", (3, 4, "undefined-alias")),
        ("yaml", "a: [1]\nb: 2\na: 3", (3, 1, "duplicate-key")),
        ("yaml", "a: 1\nb: \0", (2, 4, "control-character")),
        ("yaml", 'a: "\\UFFFFFFFF"', (1, 7, "bad-escape")),
        ("yaml", "%YAML 1.9\n---\na", (1, 1, "unknown-version")),
        pytest.param("yaml", "[" * 100_000, (1, 101, "too-deep"), id="deep flow YAML"),
        pytest.param("yaml", "- " * 100_000, (1, 201, "too-deep"), id="deep block YAML"),
    ],
)
def test_problem_has_position_and_cause(language, text, expected):
    problem = check_syntax(text, language)
    assert (problem.line, problem.column, problem.cause) == expected
    assert problem.message


@pytest.mark.parametrize("language", ["json", "yaml"])
def test_oversized_text_is_reported_as_unchecked(language):
    assert check_syntax("1" * (MAX_CHARACTERS[language] + 1), language).cause == "too-large"


async def test_preview_checks_outside_the_event_loop(monkeypatch):
    monkeypatch.setattr(syntax, "check_syntax", lambda *_: threading.current_thread())
    response = await preview(None, Fields({"text": "a", "language": "yaml"}))
    assert response["problem"] is not threading.current_thread()


async def test_preview_rejects_an_unknown_language():
    with pytest.raises(InvalidArgument, match="got 'xml'"):
        await preview(None, Fields({"text": "a", "language": "xml"}))


FRAGMENTS = [
    *"{}[],:\"'\\#&*!|>?-%@ \t\n\r\0\x85\ufeff\ud800a1é",
    *("- ", ": ", "\n  ", "---\n", "...\n", "%YAML ", "%TAG ", "1.1", "!!", "!<", "%ff", "\\U"),
    *("\\u", "FFFF", "NaN", "null", "<<", "|2", "²"),
]
TEXTS = st.lists(st.sampled_from(FRAGMENTS), max_size=25).map("".join) | st.text()


@given(TEXTS, st.sampled_from(["json", "yaml"]))
def test_any_problem_lies_within_the_text(text, language):
    language_of("key", text)
    if problem := check_syntax(text, language):
        line = re.split(r"\r\n?|\n", text)[problem.line - 1]
        assert 1 <= problem.column <= len(line) + 1
        assert problem.message


@given(TEXTS.filter(str.strip))
def test_json_check_agrees_with_a_strict_parser(text):
    try:
        json.loads(text, parse_constant=int)
    except ValueError:
        assert check_syntax(text, "json") is not None
    else:
        assert check_syntax(text, "json") is None


@pytest.mark.parametrize(
    ("name", "text", "language"),
    [
        ("/app/config.json", "", "json"),
        ("/app/config.YML", "{}", "yaml"),
        ("/app.json/readme", "hello", "text"),
        ("/app/notes.txt", "a: 1\nb: 2", "text"),
        ("/app/config.toml", '["a"]', "text"),
        ("key", '{"a": 1,', "json"),
        ("key", "[1, 2]", "json"),
        ("key", "[section]\na = 1", "text"),
        ("key", "[[servers]]\na = 1", "text"),
        ("key", "{{ template }}", "text"),
        ("key", "42", "text"),
        ("key", "# pool\nsize: 5\nhosts: [a", "yaml"),
        ("key", "hosts:\n  - a", "yaml"),
        ("key", "---\n- a", "yaml"),
        ("key", "Error: disk full", "text"),
        ("key", "Note: see the wiki\nbefore you deploy", "text"),
        ("key", "http://a:1\nhttp://b:2", "text"),
        ("key", "- milk\n- eggs", "text"),
        ("key", "-----BEGIN CERTIFICATE-----\nabc", "text"),
    ],
)
def test_language_comes_from_the_extension_and_then_the_content(name, text, language):
    assert language_of(name, text) == language
