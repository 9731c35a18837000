"""The nesting limit for JSON, TOML and parsed data."""

import tomllib

import pytest
import tomli_w
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.base.text.nesting import (
    MAX_DEPTH,
    MAX_TOML_KEY_DOTS,
    TooDeep,
    check_depth,
    parse_json,
    parse_toml,
)

DOCUMENTS = {
    "objects": (parse_json, lambda depth: '{"a":' * depth + "1" + "}" * depth),
    "arrays": (parse_json, lambda depth: "[" * depth + "]" * depth),
    "dotted key": (parse_toml, lambda depth: ".".join("a" * depth) + "=1"),
    "quoted key": (parse_toml, lambda depth: " . ".join(['"a.b"'] * depth) + "=1"),
    "header": (parse_toml, lambda depth: f"[{'.'.join('a' * (depth - 1))}]"),
    "inline key": (parse_toml, lambda depth: f"x = {{{'.'.join('a' * (depth - 1))} = 1}}"),
    "TOML arrays": (parse_toml, lambda depth: "a=" + "[" * (depth - 1) + "]" * (depth - 1)),
}


@pytest.mark.parametrize("kind", DOCUMENTS)
def test_the_limit_is_exact(kind):
    parse, document = DOCUMENTS[kind]
    assert parse(document(MAX_DEPTH))
    for depth in (MAX_DEPTH + 1, 900, 200_000):
        with pytest.raises(TooDeep, match="limit of 100 levels"):
            parse(document(depth))


def test_a_cycle_is_too_deep():
    cycle = []
    cycle += [cycle, cycle]
    with pytest.raises(TooDeep):
        check_depth(cycle)


def test_many_dotted_keys_are_rejected():
    lines = MAX_TOML_KEY_DOTS // 50 + 1
    with pytest.raises(ValueError, match="limit of 100,000 dots"):
        parse_toml("".join(f"k{n}{'.a' * 50}=1\n" for n in range(lines)))


DOTS = ".".join("a" * 150) + " = 1"
TEXT = st.lists(st.sampled_from([DOTS, '"', '"""', "'", "'''", "\\", "\n", "#"])).map("".join)


@given(st.dictionaries(TEXT, TEXT, max_size=3), st.booleans())
def test_dots_in_strings_and_comments_are_not_nesting(values, multiline):
    text = f"# {DOTS}\nliteral = '''\n{DOTS}'''''\n"
    text += tomli_w.dumps(values, multiline_strings=multiline)
    assert parse_toml(text) == tomllib.loads(text)
