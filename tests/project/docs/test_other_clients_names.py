"""The tables of names in other clients: this client's names run, and the others exist."""

import re
import subprocess
from collections import defaultdict
from pathlib import Path

import pytest

from benchmarks.support.third_party_clients import AETCD, PYTHON_ETCD3_MASTER, Peer, interpreter
from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.paths import ROOT
from tests.support.plugins.builds import prebuilt

PAGE = ROOT / "docs" / "integrations" / "other-clients.md"

CLIENTS = {
    "python-etcd3": "__import__('pyetcd').client()",
    "aetcd": "__import__('aetcd').Client()",
    "etcd3gw": "__import__('etcd3gw').client(api_path='/v3/')",
    "kazoo": "__import__('kazoo.client').client.KazooClient()",
    "redis-py": "__import__('redis').Redis()",
    "python-consul": "__import__('consul').Consul()",
}
"""The expression that creates each client. None of them connects yet."""
PACKAGES = ("etcd3gw", "kazoo", "redis", "python-consul")
ALL = Peer("all", "elsewhere", (*PYTHON_ETCD3_MASTER.requirements, *AETCD.requirements, *PACKAGES))

FIND = """
import ast, inspect, operator, sys
client = eval(sys.argv[1])
for code in sys.argv[2:]:
    found = operator.attrgetter(code.partition("(")[0])(client)
    if calls := [node for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Call)]:
        inspect.signature(found).bind(*calls[-1].args, **{k.arg: k for k in calls[-1].keywords})
"""
"""Looks up the first name of each cell, and gives it the arguments without calling it."""


def columns() -> dict[str, list[str]]:
    """Return the code in each column of the tables."""
    found = defaultdict(list)
    for table in re.findall(r"(?:^\|.*\n)+", PAGE.read_text(), re.MULTILINE):
        header, _, *rows = (line.split("|")[1:-1] for line in table.splitlines())
        for row in rows:
            for name, cell in zip(header, row, strict=True):
                found[name.strip(" `")] += re.findall(r"`([^`]+)`", cell)
    return found


def test_the_page_has_all_clients() -> None:
    assert {name for name, cells in columns().items() if len(cells) > 10} == {*CLIENTS, "Client"}


@pytest.mark.process
@pytest.mark.filterwarnings("ignore:.* was never opened")
def test_this_clients_listed_names_run(tmp_path: Path) -> None:
    with LocalMember() as member, Client(member.endpoint) as etcd, etcd.lease(60) as lease:
        names: dict[str, object] = {"etcd": etcd}
        names |= {"key": "a/1", "end": "b", "prefix": "a/", "value": "v", "name": "name"}
        names |= {"ifs": [], "ops": [], "others": [], "lease": lease, "path": tmp_path / "saved"}
        names |= {"keys": ["a/1", "a/2"], "items": {"a/1": "v"}, "old": "v"}
        etcd.put("a/1", "v")
        names["kv"] = etcd.get("a/1")
        names["function"] = lambda _: "new"
        for code in columns()["Client"]:
            assert eval(f"etcd.{code}", names) is not None, code


@prebuilt
def other_clients_python(_directory):
    return interpreter(ALL)


@pytest.mark.process
@pytest.mark.slow
def test_other_clients_listed_names_exist(other_clients_python) -> None:
    for name, made in CLIENTS.items():
        subprocess.run([other_clients_python, "-c", FIND, made, *columns()[name]], check=True)
