"""Damaged LMDB pages never abort the process."""

import os
from multiprocessing import get_context
from pathlib import Path
from random import Random

import pytest

from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.storage.backend import BackendDamaged, LmdbBackend
from tests.support.effort import first_in_gate
from tests.support.server_stub.lmdb_file import PAGE


def harmed(data: bytes, chance: Random) -> bytes:
    """Damage one page, as disks and users do."""
    at = PAGE * chance.randrange(len(data) // PAGE)
    other = PAGE * chance.randrange(len(data) // PAGE)
    start = at + 2 * chance.randrange(PAGE // 2)
    begin, new = chance.choice(
        [
            (at, bytes(PAGE)),
            (at, chance.randbytes(PAGE)),
            (at, data[other : other + PAGE]),
            (at, chance.randbytes(16)),
            (start, chance.randbytes(2)),
            (start, bytes(2)),
        ]
    )
    return data[:begin] + new + data[begin + len(new) :]


def use(lmdb_file: Path) -> None:
    """Read everything and write a little. The backend may refuse a damaged file, but not crash."""
    try:
        backend = LmdbBackend(lmdb_file)
    except BackendDamaged:
        return
    for bucket in Bucket:
        backend.range(bucket, b"")
    for number in range(200):
        backend.put(Bucket.KEY, b"%d" % number, bytes(number * 30))
        if number % 50 == 0:
            backend.commit()
    backend.close()


def use_harmed(lmdb_file: Path, seeds: range) -> None:
    """Use damaged copies of a file, each in a child process, which LMDB would end with a signal."""
    data = lmdb_file.read_bytes()
    for seed in seeds:
        lmdb_file.write_bytes(harmed(data, Random(seed)))
        child = os.fork()
        if child == 0:
            try:
                use(lmdb_file)
            finally:
                os._exit(0)
        _, status = os.waitpid(child, 0)
        assert not os.WIFSIGNALED(status), f"seed {seed}: signal {os.WTERMSIG(status)}"


@pytest.mark.process
@pytest.mark.parametrize("seeds", first_in_gate(range(30), range(30, 300)))
def test_damage_never_kills_the_process(lmdb_file: Path, seeds: range) -> None:
    """A separate process forks, because the tests' must not (see ``conftest.no_forks``)."""
    forking = get_context("spawn").Process(target=use_harmed, args=(lmdb_file, seeds))
    forking.start()
    forking.join()
    assert forking.exitcode == 0
