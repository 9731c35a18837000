"""The program as a whole: help, completion, mistakes, and what a terminal gets."""

import io
import sys

import pytest
from click.shell_completion import get_completion_class

from etcd_pinwheel import __version__
from etcd_pinwheel.cli.__main__ import open_missing_streams
from etcd_pinwheel.cli.exits import error_message
from etcd_pinwheel.cli.output.output import Output
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.client.errors import CallError, Code
from tests.support.promises.commands import commands


def test_help(capfd):
    assert run(["help", "lease", "grant"], "pinwheel") == 0
    explained = capfd.readouterr().out
    assert explained.startswith("Usage: pinwheel lease grant ")
    assert run(["lease", "grant", "--help"], "pinwheel") == 0
    assert capfd.readouterr().out == explained
    assert run(["help", "lease", "lend"], "pinwheel") == 1
    assert "unknown command 'lend' for 'pinwheel lease'" in capfd.readouterr().err


def test_help_fits_a_terminal(capfd, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    for command in commands():
        assert run([*command.split()[1:], "--help"], "pinwheel") == 0
    lines = capfd.readouterr().out.splitlines()
    assert len(lines) > 500
    assert [line for line in lines if len(line) > 80] == []


def test_a_mistyped_command(capfd):
    assert run(["wtach", "a"], "pinwheel") == 1
    assert "did you mean 'watch'?" in capfd.readouterr().err


def test_a_script_for_powershell(capfd):
    """Only newer versions of click have one."""
    has_it = get_completion_class("powershell") is not None
    assert run(["completion", "powershell"], "etcdctl") == (0 if has_it else 1)
    shown = capfd.readouterr()
    assert ("_ETCDCTL_COMPLETE" if has_it else "--upgrade click") in shown.out + shown.err


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("pinwheel co", {"compaction", "completion", "console"}),
        ("pinwheel lease ke", {"keep-alive"}),
        ("pinwheel get --pre", {"--prefix"}),
        ("pinwheel get --endp", {"--endpoints"}),
        ("pinwheel get -w j", {"json"}),
        ("pinwheel get --sort-by V", {"VALUE", "VERSION"}),
        ("pinwheel get --consistency l", {"l"}),
        ("pinwheel check perf --load sm", {"small"}),
        ("pinwheel snapshot save /t", {"/t"}),  # of the type "file"
        ("pinwheel watch a -- s", {""}),  # nothing, and no error
    ],
)
def test_commands_and_flags_are_completed(words, expected, monkeypatch, capfd):
    """As the script for bash asks for it."""
    monkeypatch.setenv("_PINWHEEL_COMPLETE", "bash_complete")
    monkeypatch.setenv("COMP_WORDS", words)
    monkeypatch.setenv("COMP_CWORD", str(len(words.split()) - 1))
    with pytest.raises(SystemExit):
        run([], "pinwheel")
    shown = capfd.readouterr()
    assert not shown.err
    lines = shown.out.splitlines()
    assert {line.partition(",")[2] for line in lines} == expected


class Terminal(io.TextIOWrapper):
    def isatty(self):
        return True


@pytest.mark.parametrize("colours", [True, False])
def test_keys_and_values_on_a_terminal(colours, monkeypatch):
    shown = io.BytesIO()
    monkeypatch.setenv("NO_COLOR", "" if colours else "1")
    monkeypatch.setattr(sys, "stdout", Terminal(shown))
    out = Output()
    out.key(b"a\x1b")
    out.data(b"\xff\n")
    key = b"\x1b[36ma\\x1b\x1b[0m" if colours else b"a\\x1b"
    assert shown.getvalue() == key + b"\n\\xff\n\n"


@pytest.mark.parametrize(
    ("columns", "decorate", "is_turned"),
    [(30, True, True), (60, True, False), (30, False, False)],
)
def test_tables_on_a_terminal(columns, decorate, is_turned, monkeypatch):
    """One that is too wide is turned on its side, except under the name of etcdctl."""
    shown = io.BytesIO()
    monkeypatch.setenv("COLUMNS", str(columns))
    monkeypatch.setattr(sys, "stdout", Terminal(shown))
    header = ("endpoint", "is leader", "revision", "errors")
    Output(decorate=decorate).etcdctl_table(header, [("a", True, 5, "")])
    _, first, *_ = shown.getvalue().decode().splitlines()
    assert ("IS LEADER" not in first) is is_turned


@pytest.mark.parametrize("name", ["pinwheel", "etcdctl"])
def test_no_colors_under_the_name_etcdctl(name, pinwheel, monkeypatch):
    """Scripts read the keys, e.g. through ``kubectl exec -it``."""
    pinwheel("put", "a", "1")
    shown = io.BytesIO()
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.setattr(sys, "stdout", Terminal(shown))
    assert run(["get", "a"], name) == 0
    assert shown.getvalue() == {"pinwheel": b"\x1b[36ma\x1b[0m\n1\n", "etcdctl": b"a\n1\n"}[name]


def test_empty_input_is_not_a_value(pinwheel, monkeypatch):
    """A job without an input must not empty the key."""
    pinwheel("put", "a", "1")
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BufferedReader(io.BytesIO())))
    assert pinwheel("put", "a").code == 128
    assert pinwheel("put", "a", "1", "-w", "table").code == 4
    read = pinwheel("get", "a", "-w", "json").json
    assert read["kvs"][0]["version"] == 1


def test_the_key_to_watch_may_be_a_variable(pinwheel, monkeypatch):
    pinwheel("put", "a", "1")
    monkeypatch.setenv("ETCDCTL_WATCH_KEY", "a")
    ended = pinwheel("watch", "--rev=1", "--", "false")
    assert (ended.code, ended.out) == (1, "PUT\na\n1\n")
    assert pinwheel("watch", "b").code == 128
    monkeypatch.setenv("ETCDCTL_WATCH_KEY", "")
    monkeypatch.setenv("ETCDCTL_WATCH_RANGE_END", "z")
    assert pinwheel("watch", "a").code == 128


@pytest.mark.parametrize(
    ("words", "meant"),
    [(["compact"], "compaction"), (["mem", "li"], "member list"), (["role", "gr"], "role grant")],
)
def test_a_unique_command_prefix_is_accepted(words, meant, capfd):
    assert run([*words, "--help"], "pinwheel") == 0
    assert capfd.readouterr().out.startswith(f"Usage: pinwheel {meant}")


def test_an_ambiguous_command_prefix_is_rejected(capfd):
    assert run(["del", "--help"], "pinwheel") == 0  # not delete or the like
    assert run(["e"], "pinwheel") == 1
    assert "unknown command 'e' for 'pinwheel'" in capfd.readouterr().err


def test_the_version(capfd):
    assert run(["--version"], "pinwheel") == 0
    shown = capfd.readouterr().out
    assert f"Program: etcd-pinwheel {__version__}" in shown
    assert run(["version"], "pinwheel") == 0
    assert capfd.readouterr().out == shown


def test_a_value_that_looks_like_a_flag(pinwheel):
    ended = pinwheel("put", "degrees", "-5")
    assert (ended.code, "Put -- before" in ended.err) == (1, True)
    assert "Write --" not in pinwheel("put", "degrees", "--prefix").err


def test_values_with_spaces_need_quotes(pinwheel):
    ended = pinwheel("put", "greeting", "hello", "world")
    assert (ended.code, "quote a value" in ended.err) == (128, True)


@pytest.mark.parametrize("words", [("get", "--rev"), ("get", "--limit"), ("watch", "--rev")])
def test_numbers_of_more_than_64_bits(pinwheel, words):
    ended = pinwheel(*words, 2**63, "a")
    assert (ended.code, "must be a 64-bit integer" in ended.err) == (1, True)


def test_certificates_that_do_not_exist(pinwheel):
    ended = pinwheel("get", "a", "--cacert=nothing.pem")
    assert (ended.code, "nothing.pem" in ended.err) == (128, True)


def test_an_unresponsive_endpoint_is_named():
    reasons = {"http://a:1": "connecting, no reason known", "http://b:2": "b:2: refused"}
    error = CallError("not sent", code=Code.UNAVAILABLE, rpc="/KV/Range", reasons=reasons)
    assert error_message(error) == "not sent: a:1: connecting, no reason known; b:2: refused"


def test_commands_run_without_standard_streams(monkeypatch):
    """As after ``<&-`` in a shell."""
    for name in ("stdin", "stdout"):
        monkeypatch.setattr(sys, name, None)
    open_missing_streams()
    with sys.stdin, sys.stdout:
        assert run(["txn"], "etcdctl") == 3
        assert run(["version"], "etcdctl") == 0
