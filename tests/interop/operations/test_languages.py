"""The same steps in several languages do the same on both servers."""

import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.examples import EXAMPLES
from tests.support.go_programs import built, needs_etcd_for_go
from tests.support.java_programs import built_over_grpc
from tests.support.paths import ROOT
from tests.support.plugins.builds import prebuilt

PROGRAMS = EXAMPLES / "languages"
PAGE = ROOT / "docs" / "operations" / "languages.md"

FILES = {"go": "main.go", "java": "Main.java", "js": "node.js", "bash": "curl.sh"}
SAID = "color is blue\ncolor became green\nonline for 60 seconds\n"


def needs(program: str) -> None:
    if shutil.which(program) is None:
        pytest.skip(f"needs {program}")


@prebuilt
def go_example(directory):
    source = (PROGRAMS / "main.go").read_text()
    # Debian's client has the older import path
    (directory / "main.go").write_text(source.replace("etcd/client/v3", "etcd/clientv3"))
    return [built("main", directory, directory)]


@prebuilt
def java_example(directory):
    needs("javac")
    subprocess.run(["javac", "-d", directory, PROGRAMS / "Main.java"], check=True)
    return ["java", "-cp", directory, "Main"]


@prebuilt
def java_grpc_example(directory):
    return built_over_grpc(PROGRAMS / "OverGrpc.java", directory)


@pytest.mark.process
def test_the_curl_example_runs(server):
    needs("curl")
    assert_it_does_the_steps(["bash", PROGRAMS / "curl.sh"], "curl", server)


@pytest.mark.process
@needs_etcd_for_go
def test_the_go_example_runs(go_example, server):
    assert_it_does_the_steps(go_example, "go", server)


@pytest.mark.process
def test_the_java_example_runs(java_example, server):
    assert_it_does_the_steps(java_example, "java", server)


@pytest.mark.process
def test_the_java_grpc_example_runs(java_grpc_example, server):
    assert_it_does_the_steps(java_grpc_example, "java over gRPC", server)


@pytest.mark.process
def test_the_node_example_runs(node_etcd3, server):
    command = ["env", f"NODE_PATH={node_etcd3}", "node", PROGRAMS / "node.js"]
    assert_it_does_the_steps(command, "node", server)


def assert_it_does_the_steps(
    program: Sequence[str | Path], language: str, server: LocalMember
) -> None:
    ran = subprocess.run(
        [*program, server.client_url], capture_output=True, text=True, timeout=60, check=False
    )
    assert (ran.stdout, ran.stderr, ran.returncode) == (SAID, "", 0)
    with Client(server.endpoint) as etcd:
        color, online = etcd.get("color"), etcd.get(f"online/{language}")
    assert color is not None
    assert color.text == "green"
    assert online is not None
    assert online.lease, "it stays for the minute of its lease"


def test_the_pages_examples_run() -> None:
    blocks = re.findall(r"^```(go|java|js|bash)\n(.*?)^```$", PAGE.read_text(), re.M | re.S)
    assert blocks
    assert all(name in PAGE.read_text() for name in FILES.values())
    for language, lines in blocks:
        current = ROOT / "examples" / "languages" / FILES[language]
        assert without_indent(lines) in without_indent(current.read_text())


def without_indent(text: str) -> str:
    return "\n".join(map(str.strip, text.splitlines()))
