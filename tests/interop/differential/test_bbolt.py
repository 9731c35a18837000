"""Etcd's own bbolt finds no damage in what this server writes, and what it writes can be read.

Needs Go and bbolt, as Debian's golang-go and golang-github-coreos-bbolt-dev have them.
"""

import subprocess
from collections.abc import Callable
from pathlib import Path
from random import Random

import pytest

from etcd_pinwheel.server_stub.bbolt.reader import BboltReader
from etcd_pinwheel.server_stub.bbolt.writer import BboltWriter
from tests.support.go_programs import built, needs_go
from tests.support.plugins.builds import prebuilt

Bolt = Callable[..., None]

pytestmark = [
    needs_go("go.etcd.io/bbolt", "golang-github-coreos-bbolt-dev"),
]


@prebuilt
def bolt_program(directory: Path) -> Path:
    return built("bolt", directory)


@pytest.fixture(scope="module")
def bolt(bolt_program: Path) -> Bolt:
    """Run the program, which fails if it finds damage."""

    def run(*words: object) -> None:
        ended = subprocess.run(
            [bolt_program, *map(str, words)],
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        assert ended.returncode == 0, ended.stderr

    return run


@pytest.mark.slow
def test_bbolt_can_modify_the_written_file(bolt: Bolt, tmp_path: Path) -> None:
    """It deletes half of the keys, so that it merges pages at all levels."""
    for seed in range(60):
        chance = Random(seed)
        most = chance.choice([20, 600, 4_000, 30_000])
        with (tmp_path / "db").open("wb") as file:
            writer = BboltWriter(file)
            for name in (b"b", b"a", b"c"):
                sizes = [chance.randint(1, most) for _ in range(chance.choice([0, 1, 9, 300]))]
                keys = {chance.randbytes(size) for size in sizes}
                rows = [(key, bytes(chance.choice([0, 9, 9_000]))) for key in sorted(keys)]
                writer.add_bucket(name, rows)
            writer.finish()
        bolt("check", tmp_path / "db")


@pytest.mark.slow
@pytest.mark.parametrize("page_bytes", [4096, 16384])
def test_files_written_by_bbolt_are_read(bolt: Bolt, tmp_path: Path, page_bytes: int) -> None:
    """Its pages are in no order, and some are free."""
    bolt("write", tmp_path / "db", page_bytes)
    with BboltReader(tmp_path / "db") as file:
        assert file.buckets == (b"empty", b"key")
        assert list(file.rows(b"empty")) == []
        kept = [number for number in range(10_000) if number % 3]
        assert list(file.rows(b"key")) == [(b"%08d" % each, bytes(each % 700)) for each in kept]
