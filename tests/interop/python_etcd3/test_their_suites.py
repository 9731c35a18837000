"""python-etcd3's own tests, from the package index, judge ``compat.etcd3`` on both servers."""

import ast
import hashlib
import inspect
import os
import shlex
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from pathlib import Path

import pytest

from etcd_pinwheel.compat import etcd3
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.plugins.builds import prebuilt
from tests.support.real_etcds import ETCD, ETCDCTL, ETCDUTL

HERE = Path(__file__).parent

SOURCES = {
    "etcd3==0.12.0": "89a704cb389bf0a010a1fa050ce19342d23bf6371ebda1c21cfe8ff3ed488726",
    "cslab-etcd3==0.12.1": "36cc95442806264c46a89caaceb6042751cbc246d1baea6910019344d9be8e45",
}
RESULTS = {"etcd3==0.12.0": (79, 3), "cslab-etcd3==0.12.1": (86, 6)}
"""The number of tests that pass, and the number that are left out."""
NOT_KEPT = (
    "test_failover_during_watch",  # expects a watch to end when its member fails
    "test_prefix_range_end",  # expects the wrong range for a prefix that ends in 0xff
    "test_single_endpoint_failover",  # expects NoServerAvailableError after one failed call
    # These mock private parts of the watcher. Other tests cause the same errors with real faults.
    "test_new_watch_error",
    "test_watch_exception_during_watch",
    "test_watch_timeout_on_establishment",
)
FLAGS = ("--unsafe-no-fsync", "--heartbeat-interval=300", "--election-timeout=3000")
"""This election timeout also raises their TTLs of 1 to 3 s to 5 s, which outlasts a stall.

A longer one would leave too little margin for test_lock_expire, which waits 9 s.
"""


class TheirCluster(LocalCluster):
    """Three members with the names that the tests expect."""

    def _new_name(self) -> str:
        return f"pifpaf{int(super()._new_name()[1:]) - 1}"


def fetch(requirement: str, folder: Path) -> Path:
    """Return the folder with the sources of a release."""
    name = requirement.partition("==")[0]
    download = [sys.executable, "-m", "pip", "download", "--quiet", "--dest", folder]
    source = ["--no-deps", "--no-build-isolation", "--no-binary", name, requirement]
    subprocess.run([*download, *source], check=True, capture_output=True)
    (archive,) = folder.glob("*.tar.gz")
    assert hashlib.sha256(archive.read_bytes()).hexdigest() == SOURCES[requirement]
    with tarfile.open(archive) as files:
        files.extractall(folder, filter="data")
    (tests,) = folder.glob("*/tests")
    return tests.parent


@prebuilt
def etcd3_sources(directory):
    return {requirement: fetch(requirement, directory / requirement) for requirement in SOURCES}


def write_programs(folder: Path, cluster: LocalCluster) -> None:
    """Write the programs that the tests run.

    They stop the members that ``pgrep`` finds, which must be no others than this run's. Their
    commands are those of etcdctl 3.3. It calls the clients' member only: they expect a serializable
    read to see what it has just written.
    """
    etcdctl, etcdutl = shlex.quote(str(ETCDCTL)), shlex.quote(str(ETCDUTL))
    scripts = {
        "pgrep": f"echo {cluster[1].pid}; echo {cluster[2].pid}",
        "etcdctl": f"""export ETCDCTL_ENDPOINTS={cluster[0].client_url}
        case "$*" in
            *"snapshot status"*) exec {etcdutl} "$@" ;;
            "user remove root") exec {etcdctl} user delete root ;;
            "-u root:pwd auth disable") shift; exec {etcdctl} --user "$@" ;;
            *) exec {etcdctl} "$@" ;;
        esac""",
    }
    folder.mkdir()
    for name, script in scripts.items():
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)


def run_suite(tests: Path, binary: Path | None, folder: Path) -> str:
    """Return pytest's output."""
    shutil.copytree(tests, folder / "tests")
    shutil.copy(HERE / "their_conftest.py", folder / "conftest.py")
    (folder / "pytest.ini").touch()
    with TheirCluster(*FLAGS, processes=True, binary=binary) as cluster:
        write_programs(folder / "bin", cluster)
        environment = os.environ | {
            "PATH": f"{folder / 'bin'}{os.pathsep}{os.environ['PATH']}",
            "ETCDCTL_ENDPOINTS": ",".join(member.client_url for member in cluster),
            "ETCDCTL_DIAL_TIMEOUT": "30s",
            "ETCDCTL_COMMAND_TIMEOUT": "30s",
            "FIRST_PORT": str(cluster[0].client_port),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            "TEST_ETCD_VERSION": "v3.7",
        }
        chosen = f"not ({' or '.join(NOT_KEPT)})"
        command = [sys.executable, "-m", "pytest", "-q", "--tb=short", "-k", chosen]
        return subprocess.run(
            command, cwd=folder, env=environment, capture_output=True, text=True, timeout=500
        ).stdout


@pytest.mark.process
@pytest.mark.timeout(600)
def test_python_etcd3s_test_suites_pass(etcd3_sources, tmp_path: Path) -> None:
    """All four runs are one test: they sleep most of the time, and would each hold a worker."""
    with ThreadPoolExecutor(4) as pool:
        runs = {}
        for number, requirement in enumerate(SOURCES):
            tests = etcd3_sources[requirement] / "tests"
            for server_kind, binary in (("etcd", ETCD), ("bundled", None)):
                folder = tmp_path / f"{number}-{server_kind}"
                runs[requirement, server_kind] = pool.submit(run_suite, tests, binary, folder)
    for (requirement, server_kind), run in runs.items():
        passed, left_out = RESULTS[requirement]
        output = run.result()
        closing = f"{passed} passed, {left_out} deselected"
        assert output.splitlines()[-1].startswith(closing), (
            f"{requirement} on {server_kind}:\n{output}"
        )
        assert "error" not in output.splitlines()[-1], output


def differences(nodes: list[ast.stmt], bundled: object, path: str) -> Iterator[str]:
    """Yield their public classes and functions that we lack, or that take other arguments."""
    for node in nodes:
        is_defined = isinstance(node, ast.ClassDef | ast.FunctionDef)
        if not is_defined or (node.name[0] == "_" and node.name != "__init__"):
            continue
        name = f"{path}.{node.name}"
        if not hasattr(bundled, node.name):
            if not any(
                node.name in inspect.get_annotations(each)
                for each in getattr(bundled, "__mro__", ())
            ):
                yield name
        elif isinstance(node, ast.ClassDef):
            yield from differences(node.body, getattr(bundled, node.name), name)
        elif callable(found := getattr(bundled, node.name)) and not takes(found, node.args):
            yield name


def takes(function: Callable[..., object], theirs: ast.arguments) -> bool:
    """Return whether it has their arguments, in their order, with their defaults."""
    own = list(inspect.signature(function).parameters.values())
    names = [each.arg for each in theirs.args]
    last = own[len(names) - len(theirs.defaults) : len(names)]
    has_defaults = [each.default for each in last] == list(map(ast.literal_eval, theirs.defaults))
    return has_defaults and [each.name for each in own[: len(names)]] == names


@pytest.mark.parametrize("requirement", SOURCES)
def test_every_public_name_exists_with_its_arguments(requirement: str, etcd3_sources) -> None:
    modules = sorted((etcd3_sources[requirement] / "etcd3").glob("[a-z]*.py"))
    assert len(modules) == 9
    found = set()
    for path in modules:
        bundled = import_module(f"{etcd3.__name__}.{path.stem}")
        found.update(differences(ast.parse(path.read_text()).body, bundled, path.stem))
    assert found == {"watch.Watcher.__init__"}  # it takes a stub, and only their client makes one
