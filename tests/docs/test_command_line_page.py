"""The manual of ``pinwheel`` describes the program."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import click
import pytest

from etcd_pinwheel.cli.output.output import FORMATS
from etcd_pinwheel.cli.program import program, run
from etcd_pinwheel.server_stub.local import LocalMember
from tests.promises.programs import former_programs

PAGE = (Path(__file__).parents[2] / "docs" / "tools" / "command-line.md").read_text()
FORMER = former_programs().get("docs/guide/command-line.md")
"""The code on the page of an earlier release, if it has changed."""


def names_in_table(head: str) -> list[str]:
    """The names in the first column of a table."""
    table = re.search(rf"^\| {head} \|.*\n\|[-| ]+\|\n((?:\|.*\n)+)", PAGE, re.M)
    assert table, head
    return re.findall(r"`([\w-]+)`", "\n".join(row.split("|")[1] for row in table[1].splitlines()))


def test_commands() -> None:
    commands = program.list_commands(click.Context(program))
    assert sorted(names_in_table("Command")) == sorted(commands)


def test_formats() -> None:
    assert sorted(names_in_table("`-w`")) == sorted(FORMATS)


@pytest.mark.process
@pytest.mark.parametrize(
    "page", [pytest.param(PAGE, id="today")] + [pytest.param(FORMER, id="former")] * bool(FORMER)
)
def test_examples(
    page: str, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    block = re.search(r"```console\n(.*?)```", page, re.S)
    assert block
    with LocalMember() as member:
        monkeypatch.setenv("ETCDCTL_ENDPOINTS", member.endpoint)
        for step in block[1].split("$ ")[1:]:
            command, _, output = step.partition("\n")
            name, *words = shlex.split(command)
            assert run(words, name) == 0
            assert capfd.readouterr().out == output, command
