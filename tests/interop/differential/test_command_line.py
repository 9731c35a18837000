"""Key-value commands: ``pinwheel``, invoked as ``etcdctl``, prints the same as etcdctl."""

import pytest

from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.command_line import Programs
from tests.support.lockstep.pair import Pair


@pytest.fixture
def programs(etcds: Pair) -> Programs:
    return Programs(etcds)


@pytest.fixture
def fruit(programs: Programs) -> Programs:
    """A few keys."""
    for key, value in ((b"pear", b"3"), (b"apple", b"1"), (b"fig", b"2"), (b"apple", b"4")):
        programs.pair.call(rpcs.KV_PUT, key=key, value=value)
    return programs


GETS = [
    "apple",
    "nothing",
    "apple --write-out=fields",
    "--prefix a -w=json",
    "apple -w=protobuf --rev=99999999",
    "apple -w table",
    "apple -w yaml",
    "apple --print-value-only",
    "apple --print-value-only=false",
    "apple --keys-only=true",
    "a z",
    "",
    "--prefix a",
    "--prefix '' ",
    "--prefix a b",
    "--prefix --from-key a",
    "--from-key b",
    "--prefix '' --count-only --write-out=fields",
    "--prefix '' --count-only",
    "--prefix '' --limit=2",
    "--prefix '' --sort-by=VALUE --order=DESCEND",
    "--prefix '' --sort-by=modify --order=ascend --keys-only",
    "--prefix '' --consistency=s",
    "apple --consistency=x",
    "apple --rev=999999999",
    "apple --sort-by=nonsense",
    "apple --nonsense",
    "apple --limit=many",
    "apple --prefix=perhaps",
    "'' ",
    "--hex apple",
]


@pytest.mark.sampled(cases=15)
@pytest.mark.parametrize("words", GETS)
def test_get(fruit: Programs, words: str) -> None:
    fruit("get", *(word.strip("'") for word in words.split(" ") if word))


def test_put(fruit: Programs) -> None:
    fruit("put", "apple", "5", "--prev-kv")
    fruit("put", "apple", "5", "--prev-kv", "-w", "fields")
    fruit("put", "apple", "--ignore-value")
    fruit("put", "apple", "5", "--ignore-value")
    fruit("put", "nothing", "--ignore-value", errors=True)
    fruit("put", "apple", "x", "--lease=123abc", errors=True)
    fruit("put", "apple", "x", "--lease=nonsense")
    fruit("put", "apple", stdin="from standard input")
    fruit("put", "--", "apple", "-5")
    fruit("put")
    fruit("put", "", "x")
    fruit("get", "--prefix", "")


def test_del(fruit: Programs) -> None:
    fruit("del")
    fruit("del", "")
    fruit("del", "a", "b", "c")
    fruit("del", "--prefix", "--from-key", "a")
    fruit("del", "--prefix", "a", "b")
    fruit("del", "nothing", "--prev-kv")
    fruit("del", "pear", "--prev-kv", "-w", "fields")
    fruit("del", "a", "c", "--prev-kv")
    fruit("del", "--prefix", "", "--prev-kv")


TRANSACTION = """\
mod("apple") > "0"
val("fig") = "{fig}"
ver("apple") < "9"
c("apple") != "0"

put kiwi "a \\"quoted\\" \\x41 value"
get a b
del pear --prev-kv
put fig new --prev-kv
get --prefix "" --keys-only

get nothing
get --prefix "" --limit=2

"""


@pytest.mark.parametrize("form", ["simple", "fields"])
@pytest.mark.parametrize("fig", ["2", "3"])
def test_txn(fruit: Programs, form: str, fig: str) -> None:
    fruit("txn", "-w", form, stdin=TRANSACTION.format(fig=fig))
    fruit("get", "--prefix", "")


TRANSACTIONS = {
    "empty": "\n\n\n",
    "unfinished": "\n\n",
    "no condition": "nonsense\n\n\n\n",
    "unquoted": "mod(a) = 0\n\n\n\n",
    "unknown target": 'size("a") = "0"\n\n\n\n',
    "no number": 'mod("a") = "x"\n\n\n\n',
    "unknown request": "\nwatch a\n\n\n",
    "no key": "\nput\n\n\n",
    "no value": "\nput a\n\n\n",
    "unknown flag": "\nget a --nonsense\n\n\n",
    "key written twice": "\nput a 1\nput a 2\n\n\n",
}


@pytest.mark.sampled(cases=3)
@pytest.mark.parametrize("text", TRANSACTIONS.values(), ids=TRANSACTIONS)
def test_txn_with_unusual_input(programs: Programs, text: str) -> None:
    programs("txn", stdin=text)


def test_interactive_txn(programs: Programs) -> None:
    assert "success requests (get, put, del):" in programs("txn", "-i", stdin="\n\n\n")


def test_compaction(fruit: Programs) -> None:
    revision = str(fruit.pair.base_revision + 2)
    fruit("compaction")
    fruit("compaction", "many")
    fruit("compaction", revision)
    fruit("compaction", revision, errors=True)
    fruit("compaction", "--physical", "99999999", errors=True)
    fruit("get", "apple", f"--rev={fruit.pair.base_revision + 1}", errors=True)
