"""The command-line page matches the program."""

import re
import shlex

import click
import pytest

from etcd_pinwheel.cli.output.output import FORMATS
from etcd_pinwheel.cli.program import program, run
from etcd_pinwheel.cli.tools.cluster.parsing import VERBS
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.paths import ROOT
from tests.support.promises.commands import commands
from tests.support.promises.programs import archived

PAGE = (ROOT / "docs" / "tools" / "command-line.md").read_text()


def first_session(page: str) -> str:
    """Return the page's first console block, the only one that needs nothing but a member."""
    block = re.search(r"```console\n(.*?)```", page, re.S)
    assert block
    return block[1]


VERSIONS = {"today": PAGE}
if first_session(released := archived()["docs/tools/command-line.md"]) != first_session(PAGE):
    VERSIONS["released"] = released


def names_in_table(head: str) -> list[str]:
    """Return the names in the first column of a table."""
    table = re.search(rf"^\| {head} \|.*\n\|[-| ]+\|\n((?:\|.*\n)+)", PAGE, re.M)
    assert table, head
    return re.findall(r"`([\w-]+)`", "\n".join(row.split("|")[1] for row in table[1].splitlines()))


def test_commands() -> None:
    names = program.list_commands(click.Context(program))
    assert sorted(names_in_table("Command")) == sorted(names)


def test_cluster_commands() -> None:
    assert sorted(names_in_table("At the prompt")) == sorted(VERBS)


def test_every_flag_exists() -> None:
    text = re.sub(r" -- .*|\]\(.*?\)", "", PAGE)  # drop other programs' flags, and link targets
    known = {flag for flags in commands().values() for flag in flags} | {"--help"}
    assert set(re.findall(r"(?<![\w-])--[a-z][a-z-]*", text)) - known == set()


def test_formats() -> None:
    assert sorted(names_in_table("`-w`")) == sorted(FORMATS)


@pytest.mark.process
@pytest.mark.parametrize("version", VERSIONS)
def test_examples(
    version: str, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    with LocalMember() as member:
        monkeypatch.setenv("ETCDCTL_ENDPOINTS", member.endpoint)
        for step in first_session(VERSIONS[version]).split("$ ")[1:]:
            command, _, output = step.partition("\n")
            name, *words = shlex.split(command)
            assert run(words, name) == 0
            assert capfd.readouterr().out == output, command
