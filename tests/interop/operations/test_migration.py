"""Keys come from other stores: from a real ZooKeeper, and from what Consul exports."""

import base64
import json
import runpy
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from kazoo.client import KazooClient

from benchmarks.operations.zookeeper import servers
from benchmarks.operations.zookeeper.systems import connected
from etcd_pinwheel import Client
from tests.support.examples import EXAMPLES

PROGRAMS = EXAMPLES / "operations"


def keys_of(etcd: Client) -> dict[str, bytes]:
    return {kv.key.decode(): kv.value for kv in etcd.get_prefix("")}


# ZooKeeper


@pytest.fixture
def zookeeper() -> Iterator[KazooClient]:
    if shutil.which("java") is None or not servers.JAR.exists():
        pytest.skip("needs Debian's package zookeeper")
    with servers.zookeeper(1) as started, connected(started.endpoints) as client:
        yield client


@pytest.mark.process
def test_a_tree_is_imported_from_zookeeper(
    zookeeper: KazooClient, direct: Client, run_example: Callable[..., str]
) -> None:
    """Again and again, until the programs have moved."""
    address = "{}:{}".format(*zookeeper.hosts[0])
    command = ("from_zookeeper.py", address, "--root=/shop", "--prefix=old/", "--delete=shop/")
    zookeeper.create("/shop/db/url", b"postgres://db", makepath=True)
    zookeeper.create("/shop/größe", b"\x00\xff")
    zookeeper.create("/shop/empty")
    zookeeper.create("/shop/workers")
    zookeeper.create("/shop/workers/1", b"alive", ephemeral=True)
    zookeeper.create("/elsewhere", b"stays")
    tables = [zookeeper.create_async(f"/shop/db/table-{number}", b"data") for number in range(250)]
    for table in tables:
        table.get()
    zookeeper.create("/shop/large", b"x" * 1_000_000)
    zookeeper.create("/shop/larger", b"y" * 1_000_000)
    direct.put("old/others", "stay")
    direct.put("old/shop/workers/2", "moved", lease=direct.leases.grant(60))

    said = run_example(*command)
    assert "255 written, 0 unchanged" in said
    assert "left out: 1 ephemeral" in said
    found = keys_of(direct)
    assert len(found) == 257
    assert found["old/shop/db/url"] == b"postgres://db"
    assert found["old/shop/größe"] == b"\x00\xff"
    assert found["old/shop/empty"] == b""
    assert found["old/shop/larger"] == b"y" * 1_000_000
    assert not {"old/shop/db", "old/shop/workers", "old/shop/workers/1"} & found.keys()

    zookeeper.set("/shop/db/url", b"postgres://new")
    zookeeper.delete("/shop/large")
    assert run_example(*command).startswith("1 written, 253 unchanged\n1 deleted\n")
    found = keys_of(direct)
    assert found["old/shop/db/url"] == b"postgres://new"
    assert "old/shop/large" not in found
    assert found["old/others"] == b"stay"
    assert found["old/shop/workers/2"] == b"moved"


# Consul


def exported(**values: bytes | None) -> list[dict[str, Any]]:
    """What `consul kv export` writes: an array of objects, with values in Base64."""
    return [
        {"key": key, "flags": 0, "value": base64.b64encode(value or b"").decode()}
        for key, value in values.items()
    ]


ENTRIES = [
    *exported(**{"app/": b"", "app/colour": b"blue", "app/größe": b"\x00\xff", "app/none": b""}),
    {"key": "app/flagged", "flags": 42, "value": "eA=="},
]
OF_THE_API = [
    {
        "LockIndex": 0,
        "Key": entry["key"],
        "Flags": entry["flags"],
        "Value": entry["value"] or None,
        "CreateIndex": 7,
        "ModifyIndex": 7,
    }
    for entry in ENTRIES
]
TEXT = json.dumps(ENTRIES, indent="\t", ensure_ascii=False)
KEYS = {"app/colour": b"blue", "app/größe": b"\x00\xff", "app/none": b"", "app/flagged": b"x"}


@pytest.fixture
def read_export(monkeypatch: pytest.MonkeyPatch) -> Callable[..., dict[str, bytes]]:
    monkeypatch.syspath_prepend(PROGRAMS)
    keys_of = runpy.run_path(str(PROGRAMS / "from_consul.py"))["keys_of"]
    return lambda export: keys_of(export, Counter())


@pytest.mark.parametrize(
    "export",
    [
        pytest.param(TEXT.encode(), id="as exported"),
        pytest.param(TEXT.replace("\n", "\r\n").encode("utf-8-sig"), id="saved by an editor"),
        pytest.param(TEXT.replace("\n", "\r\n").encode("utf-16"), id="saved by PowerShell"),
        pytest.param(json.dumps(OF_THE_API).encode(), id="from the API"),
    ],
)
def test_an_export_of_consul_is_read(
    export: bytes, read_export: Callable[..., dict[str, bytes]]
) -> None:
    assert read_export(export) == KEYS


def test_an_empty_consul_export_is_handled(read_export: Callable[..., dict[str, bytes]]) -> None:
    assert read_export(b"[]") == {}


@pytest.mark.parametrize(
    "export",
    [
        b"",
        b"\xef\xbb\xbf\r\n",
        b"null",
        b'{"Key": "a"}',
        b'[{"key": "a", "flags": 0, "value": "?"}]',
        b"Error! Failed to export",
    ],
)
def test_an_invalid_export_is_rejected(
    export: bytes, read_export: Callable[..., dict[str, bytes]]
) -> None:
    with pytest.raises((AttributeError, TypeError, ValueError)):
        read_export(export)


@pytest.mark.process
def test_keys_are_imported_from_consul(
    direct: Client, run_example: Callable[..., str], tmp_path: Path
) -> None:
    (tmp_path / "consul.json").write_text(TEXT)
    said = run_example("from_consul.py", tmp_path / "consul.json")
    assert said == "4 written, 0 unchanged\nleft out: 1 folders\nleft out: 1 flags of keys\n"
    assert keys_of(direct) == KEYS


@pytest.mark.process
def test_an_empty_file_deletes_nothing(tmp_path: Path) -> None:
    """As a failed export leaves it."""
    (tmp_path / "consul.json").touch()
    command = ["from_consul.py", tmp_path / "consul.json", "--delete=app/"]
    ran = subprocess.run(
        [sys.executable, *command], cwd=PROGRAMS, capture_output=True, text=True, check=False
    )
    assert ran.returncode == 1
    former = "is no export of Consul's keys: there is nothing in it\n"  # tests/promises runs it too
    assert ran.stderr.endswith(("is not a Consul KV export: the input is empty\n", former))
