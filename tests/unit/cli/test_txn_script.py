"""The lines that ``txn`` reads."""

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel.cli.exits import Failure
from etcd_pinwheel.cli.output.quoting import quoted
from etcd_pinwheel.cli.verbs.txn_script import condition, operation, words_of
from etcd_pinwheel.protos.etcdserverpb import Compare


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (
            'mod("a") > "0"',
            Compare(key=b"a", target=Compare.MOD, result=Compare.GREATER, mod_revision=0),
        ),
        (
            'value("a b")="\\xff\\n"',
            Compare(key=b"a b", target=Compare.VALUE, result=Compare.EQUAL, value=b"\xff\n"),
        ),
        (
            'lease("a") != "1f"',
            Compare(key=b"a", target=Compare.LEASE, result=Compare.NOT_EQUAL, lease=31),
        ),
        (
            'ver("a") < "9"',
            Compare(key=b"a", target=Compare.VERSION, result=Compare.LESS, version=9),
        ),
    ],
)
def test_conditions(line, expected):
    assert condition(line) == expected


@pytest.mark.parametrize(
    "line",
    [
        "mod",
        'mod(a) > "0"',
        'size("a") > "0"',
        'mod("a") ~ "0"',
        'mod("a") > "x"',
        'mod("a") > "99999999999999999999"',
        'value("\\q") = "0"',
    ],
)
def test_an_invalid_condition_is_shown(line):
    with pytest.raises(Failure) as raised:
        condition(line)
    assert raised.value.exit_code == 3
    assert repr(line) in str(raised.value)


def test_words_may_be_in_quotes():
    assert words_of("""put a"b 'it is "new"' "\\x41\\u00e9\\101\\"" """) == [
        "put",
        'a"b',
        'it is "new"',
        'AéA"',
    ]


def test_operations_take_the_flags_of_their_commands():
    assert operation("get --prefix a --limit=3").request_range.limit == 3
    assert operation("del a b --prev-kv").request_delete_range.range_end == b"b"
    put = operation('put "a b" --lease=1f ""').request_put
    assert (put.key, put.value, put.lease) == (b"a b", b"", 31)


@pytest.mark.parametrize(
    "line",
    [
        "watch a",
        "get",
        "get a --nonsense",
        "put a b --endpoints=x",
        "put a 'b c",
        'put a "b',
        "get --help",
    ],
)
def test_an_invalid_operation_is_shown(line):
    with pytest.raises(Failure) as raised:
        operation(line)
    assert raised.value.exit_code == 3
    assert repr(line) in str(raised.value)


def test_a_put_in_a_transaction_needs_its_value():
    with pytest.raises(Failure, match="'put a': put requires") as raised:
        operation("put a")
    assert raised.value.exit_code == 128


@given(st.binary(min_size=1), st.binary() | st.text().map(str.encode))
def test_quoting_round_trips(key, value):
    put = operation(f"put -- {quoted(key)} {quoted(value)}").request_put
    compare = condition(f"value({quoted(key)}) = {quoted(value)}")
    assert (put.key, put.value) == (compare.key, compare.value) == (key, value)


ESCAPES = [r"\777", r"\Uffffffff", r"\U00110000", r"\ud800", r"\x4", r"\xff", "\\", r"\""]
STRINGS = st.lists(st.sampled_from([*ESCAPES, "-", "9" * 20, "1"]) | st.text(max_size=2)).map(
    lambda parts: f'"{"".join(parts)}"'
)
FLAGS = ["--", "-h", "-w=json", "--prefix", "--from-key=0", "--ignore-value", "--hex=x", "--user"]
VALUE_FLAGS = ["--limit", "--rev", "--lease", "--order", "--consistency", "--max-mod-rev"]
WORDS = st.sampled_from([*FLAGS, *VALUE_FLAGS, "a", "'", "''"]) | STRINGS | st.text(max_size=3)
REQUESTS = st.builds(
    lambda name, words: " ".join([name, *words]),
    st.sampled_from(["get", "put", "del"]),
    st.lists(WORDS, max_size=4),
)
CONDITIONS = st.builds(
    "{}({}) {} {}".format,
    st.sampled_from(["mod", "ver", "value", "lease"]),
    STRINGS,
    st.sampled_from(["=", "!=", "<", ">="]),
    STRINGS,
)


@given(REQUESTS | CONDITIONS | st.text())
@example(r'put a "\Uffffffff"')
@example(r'value("a") = "\Uffffffff"')
@example('mod("a") = ' + r"\"" * 200_000)  # would take minutes in quadratic time
@example('put a "' + r"\" " * 200_000)
def test_any_line_is_parsed_or_named_in_an_error(line):
    for parse in (condition, operation):
        try:
            parse(line).SerializeToString()
        except Failure as error:
            message = str(error)
        else:
            continue
        assert message.startswith(repr(line))


@pytest.mark.parametrize(
    ("flags", "is_sorted"),
    [
        ("--order=ASCEND", False),
        ("--order=DESCEND", True),
        ("--order=ASCEND --sort-by=VALUE", True),
    ],
)
def test_the_default_order_is_not_sent(flags: str, is_sorted: bool) -> None:
    """etcd before 3.7 would load the whole range for it, whatever the limit."""
    request = operation(f"get a --prefix --limit=1 {flags}").request_range
    assert bool(request.sort_order) == is_sorted
