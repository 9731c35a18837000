"""The same steps in several languages do the same on both servers."""

from __future__ import annotations

import re
import shutil
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.examples import EXAMPLES
from tests.support.go_programs import built, needs_etcd_for_go
from tests.support.java_programs import built_over_grpc
from tests.support.node_packages import with_etcd3
from tests.support.paths import ROOT

PROGRAMS = EXAMPLES / "languages"
PAGE = ROOT / "docs" / "operations" / "languages.md"

FILES = {"go": "main.go", "java": "Main.java", "js": "node.js", "bash": "curl.sh"}
SAID = "colour is blue\ncolour became green\nonline for 60 seconds\n"


def command(language: str, folder: Path) -> Sequence[str | Path]:
    """Install a client or build a program in a folder, and return what starts the program."""
    match language:
        case "curl":
            needs("curl")
            return ["bash", PROGRAMS / "curl.sh"]
        case "java":
            needs("javac")  # which java uses, too
            return ["java", PROGRAMS / "Main.java"]
        case "node":
            return ["env", f"NODE_PATH={with_etcd3(folder)}", "node", PROGRAMS / "node.js"]
        case "go":
            (folder / "main.go").write_text(
                (PROGRAMS / "main.go").read_text().replace("etcd/client/v3", "etcd/clientv3")
            )  # the path that Debian's client has
            return [built("main", folder, folder)]
        case "java over gRPC":
            return built_over_grpc(PROGRAMS / "OverGrpc.java", folder)
    raise AssertionError(language)


def needs(program: str) -> None:
    if shutil.which(program) is None:
        pytest.skip(f"needs {program}")


@pytest.mark.process
@pytest.mark.parametrize("language", ["curl", "java"])
def test_a_program_does_the_steps(language: str, tmp_path: Path, server: LocalMember) -> None:
    assert_it_does_the_steps(command(language, tmp_path), language, server)


@pytest.mark.process
@pytest.mark.parametrize(
    "language", [pytest.param("go", marks=needs_etcd_for_go), "java over gRPC", "node"]
)
def test_a_program_with_a_client_does_the_steps(
    language: str, tmp_path: Path, members: Callable[[str], LocalMember]
) -> None:
    program = command(language, tmp_path)
    for make in ("etcd", "ours"):
        assert_it_does_the_steps(program, language, members(make))


def assert_it_does_the_steps(
    program: Sequence[str | Path], language: str, server: LocalMember
) -> None:
    ran = subprocess.run(
        [*program, server.client_url], capture_output=True, text=True, timeout=60, check=False
    )
    assert (ran.stdout, ran.stderr, ran.returncode) == (SAID, "", 0)
    with Client(server.endpoint) as etcd:
        colour, online = etcd.get("colour"), etcd.get(f"online/{language}")
    assert colour is not None
    assert colour.text == "green"
    assert online is not None
    assert online.lease, "it stays for the minute of its lease"


def test_the_page_shows_what_runs() -> None:
    blocks = re.findall(r"^```(go|java|js|bash)\n(.*?)^```$", PAGE.read_text(), re.M | re.S)
    assert {language for language, _ in blocks} == set(FILES)
    for language, lines in blocks:
        assert without_indent(lines) in without_indent((PROGRAMS / FILES[language]).read_text())


def without_indent(text: str) -> str:
    return "\n".join(map(str.strip, text.splitlines()))
