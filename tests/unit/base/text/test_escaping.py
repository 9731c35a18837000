"""Escaping for terminals, logs and shells. Real shells read the results in tests/integration."""

import json

import pytest

from etcd_pinwheel.base.text.escaping import (
    escape_json,
    escape_line,
    escape_message,
    escape_text,
    shell_assignment,
    shell_word,
)
from tests.support.cli.untrusted_text import ESCAPED, UNTRUSTED, random_texts


def test_unprintable_characters_are_escaped():
    assert escape_line(UNTRUSTED) == ESCAPED
    assert escape_line("\0\t\udcff\ud800\U000e0001") == r"\x00\t\xff\ud800\U000e0001"
    assert escape_text("é 日本\n\t\x1b\\") == "é 日本\n\t\\x1b\\"


def test_further_lines_of_a_message_are_indented():
    assert escape_message("a\nb\x1b\n\n  c\n\td\n e") == "a\n  b\\x1b\n\n  c\n  d\n   e"


def test_random_text_becomes_printable():
    for text in random_texts(seed=1, count=1000):
        line = escape_line(text)
        assert line.isprintable()
        assert escape_line(line) == line  # so text may pass through several writers
        assert all(each[:2] in ("", "  ") for each in escape_message(text).split("\n")[1:])
        assert shell_word(text).isprintable()
        assert shell_assignment("A", text).isprintable()


def test_json_keeps_its_value():
    for text in [*random_texts(seed=2, count=1000), "\U000e0001", "\ud800"]:
        document = escape_json(json.dumps(text, ensure_ascii=False))
        assert document.isprintable()
        assert json.loads(document) == text


@pytest.mark.parametrize(
    ("value", "line"),
    [
        ("a=http://[::1]:2380,é-1=", 'A="a=http://[::1]:2380,é-1="'),
        ('$(id)`id`"\\', r'A="\$(id)\`id\`\"\\"'),
        ("a!b", "A='a!b'"),
        ("a\x1b", "A=\"$(printf 'a\\033')\""),
        ("a\0", r'A="a\\x00"'),
    ],
)
def test_shell_assignments(value, line):
    assert shell_assignment("A", value) == line
