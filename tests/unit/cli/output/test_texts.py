"""Keys and values as text: quoted, in JSON, in tables and on terminals."""

import pytest

from etcd_pinwheel.cli.output import go_json
from etcd_pinwheel.cli.output.quoting import for_terminal, hexadecimal, quoted, unquoted
from etcd_pinwheel.cli.output.tables import PLAIN, render, transposed
from etcd_pinwheel.protos.etcdserverpb import PutResponse, ResponseOp, TxnResponse


@pytest.mark.parametrize(
    ("data", "text"),
    [
        (b"plain", '"plain"'),
        (b'a"b\\c', r'"a\"b\\c"'),
        (b"\x00\x1b\n\xff", r'"\x00\x1b\n\xff"'),
        ("é\u200b𝄞".encode(), '"é\\u200b𝄞"'),
    ],
)
def test_quoting_round_trips(data, text):
    assert quoted(data) == text
    assert unquoted(text).encode("utf-8", "surrogateescape") == data


def test_go_has_octal_numbers_but_not_every_escape():
    assert unquoted(r'"\101\u00e9\U0001D11E"') == "Aé𝄞"
    with pytest.raises(ValueError, match="unknown escape"):
        unquoted(r'"\q"')


def test_a_terminal_gets_no_control_characters():
    assert (
        for_terminal(b"red \x1b[31m\nbell \x07\ttab \xff") == "red \\x1b[31m\nbell \\x07\ttab \\xff"
    )
    assert hexadecimal(b"a\xff") == "\\x61\\xff"


def test_json_is_formatted_as_in_go():
    reply = TxnResponse(succeeded=True, responses=[ResponseOp(response_put=PutResponse())])
    plain = go_json.plain(reply)
    assert plain == {"succeeded": True, "responses": [{"Response": {"response_put": {}}}]}
    assert go_json.dumps({"a": "<&>\u2028é"}) == r'{"a":"\u003c\u0026\u003e\u2028é"}'


ROWS = [("日本", 1), ("a\nb\x1b", 22)]


def test_tables():
    assert (
        "\n".join(render(("name", "size"), ROWS))
        == """\
┌──────────┬──────┐
│   NAME   │ SIZE │
├──────────┼──────┤
│ 日本     │    1 │
│ a\\nb\\x1b │   22 │
└──────────┴──────┘"""
    )


def test_tables_of_former_releases():
    assert [*render(("name", "size"), ROWS[:1], frame=PLAIN)][:3] == [
        "+------+------+",
        "| NAME | SIZE |",
        "+------+------+",
    ]


def test_a_table_that_is_too_wide():
    rows = [(f"10.0.0.{number}:2379", "follower", 5) for number in (1, 2, 3)]
    assert (
        "\n".join(transposed(("endpoint", "role", "raft term"), rows, 47))
        == """\
┌───────────┬───────────────┬───────────────┐
│ ENDPOINT  │ 10.0.0.1:2379 │ 10.0.0.2:2379 │
├───────────┼───────────────┼───────────────┤
│ ROLE      │ follower      │ follower      │
│ RAFT TERM │ 5             │ 5             │
└───────────┴───────────────┴───────────────┘
┌───────────┬───────────────┐
│ ENDPOINT  │ 10.0.0.3:2379 │
├───────────┼───────────────┤
│ ROLE      │ follower      │
│ RAFT TERM │ 5             │
└───────────┴───────────────┘"""
    )


def test_long_titles_wrap_in_the_side_layout():
    lines = transposed(("endpoint", "downgrade target version"), [("10.0.0.1:2379", "3.6.0")], 80)
    assert [line.split("│")[1:3] for line in lines if "│" in line] == [
        [" ENDPOINT         ", " 10.0.0.1:2379 "],
        [" DOWNGRADE TARGET ", " 3.6.0         "],
        [" VERSION          ", "               "],
    ]


@pytest.mark.parametrize(("columns", "per_table"), [(45, 2), (44, 1), (10, 1)])
def test_columns_are_placed_side_by_side_as_space_allows(columns, per_table):
    rows = [(f"10.0.0.{number}:2379", "follower", 5) for number in (1, 2, 3)]
    first, *_ = transposed(("endpoint", "role", "raft term"), rows, columns)
    assert first.count("┬") == per_table
