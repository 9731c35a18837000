"""Large entries are read from the log's files without a difference."""

from pathlib import Path
from random import Random

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.raft import large_data
from etcd_pinwheel.server_stub.raft import log as log_module
from etcd_pinwheel.server_stub.raft.log import Log
from etcd_pinwheel.server_stub.storage import wal as wal_module
from etcd_pinwheel.server_stub.storage import wal_reader
from etcd_pinwheel.server_stub.storage.large_entries import EntryLost
from etcd_pinwheel.server_stub.storage.segment import segments_of
from etcd_pinwheel.server_stub.storage.wal import Wal

LARGE = 20
IN_MEMORY = 100
SMALL = 1_000
"""The size of a file of the log in bytes."""


@pytest.fixture(autouse=True)
def small_numbers(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (log_module, wal_module, wal_reader):
        monkeypatch.setattr(module, "LARGE_BYTES", LARGE)
    monkeypatch.setattr(large_data, "MAX_BYTES_IN_MEMORY", IN_MEMORY)
    monkeypatch.setattr(log_module, "MAX_TAKEN_BYTES", 3 * LARGE)


class Model:
    """A log with its files, and a list that has everything in memory."""

    def __init__(self, directory: Path, random: Random) -> None:
        self.random = random
        self.term = 1
        self.wal = Wal.create(directory, b"metadata", segment_bytes=SMALL, fsync=False)
        self.log = Log(stored=self.wal.large)
        self.naive: list[raftpb.Entry] = []
        """All entries, including compacted ones."""

    def new(self, first: int) -> list[raftpb.Entry]:
        sizes = [self.random.choice((0, 5, LARGE, 3 * LARGE)) for _ in range(4)]
        return [
            raftpb.Entry(Index=first + place, Term=self.term, Data=self.random.randbytes(size))
            for place, size in enumerate(sizes)
        ]

    def extend(self) -> None:
        entries = self.new(len(self.naive) + 1)
        self.log.extend(entries)
        self.naive += entries

    def conflict(self) -> None:
        """Replace some uncommitted entries by those of another leader."""
        index = self.random.randint(self.log.committed, self.log.last_index)
        self.term += 1
        entries = self.new(index + 1)
        assert self.log.append((index, self.log.term(index) or 0), entries)
        self.naive[index:] = entries

    def save(self) -> None:
        entries = self.log.unsaved()
        self.wal.save(None, entries)
        self.log.saved_entries(entries)

    def apply(self) -> None:
        self.log.commit_to(self.random.randint(self.log.committed, self.log.saved))
        while taken := self.log.take(3):
            assert taken == self.naive[self.log.applied : self.log.applying]
            assert len(taken) == 1 or sum(len(each.Data) for each in taken) <= 3 * LARGE
            self.log.applied = self.log.applying

    def compact(self) -> None:
        index = self.random.randint(self.log.compacted[0], self.log.applied)
        term = self.log.term(index) or 0
        self.save()
        self.wal.save(raftpb.HardState(term=self.term, commit=self.log.committed))
        self.wal.save_snapshot(index, term, raftpb.ConfState(voters=[1]))
        self.log.compact(index)
        self.wal.release_to(index, keep=1)

    def restart(self) -> None:
        self.compact()
        self.wal.close()
        start, marks = self.log.compacted, (self.log.committed, self.log.applied)
        directory = self.wal.directory
        self.wal, contents = Wal.open(directory, start, segment_bytes=SMALL, fsync=False)
        assert all(len(each.Data) < LARGE for each in contents.entries)
        self.log = Log(contents.entries, compacted=start, stored=contents.large)
        self.log.committed, self.log.applied = marks
        self.log.applying = self.log.applied

    def check(self) -> None:
        log = self.log
        assert log.slice(log.first_index, log.last_index + 1) == self.naive[log.compacted[0] :]
        for entry in self.naive[log.compacted[0] :]:
            assert log.size(entry.Index, entry.Index + 1) == len(entry.Data)
        saved = log.headers(log.first_index, log.saved + 1)
        in_memory = [len(each.Data) for each in saved if len(each.Data) >= LARGE]
        assert sum(in_memory) <= IN_MEMORY
        log.check()


@pytest.mark.parametrize("seed", range(20))
def test_a_log_with_data_on_disk_equals_one_in_memory(tmp_path: Path, seed: int) -> None:
    model = Model(tmp_path / "wal", Random(seed))
    steps = (model.extend, model.conflict, model.save, model.apply, model.compact, model.restart)
    for _ in range(60):
        model.random.choice(steps)()
        model.check()
    model.wal.close()


def test_files_stay_while_their_entries_may_be_read(tmp_path: Path) -> None:
    wal = Wal.create(tmp_path / "wal", b"", segment_bytes=SMALL, fsync=False)
    for index in range(1, 21):
        wal.save(None, [raftpb.Entry(Index=index, Term=1, Data=bytes(SMALL // 2))])
    assert len(segments_of(wal.directory)) > 5
    assert wal.release_to(20, keep=1) == []
    wal.large.forget_to(19)
    wal.release_to(20, keep=1)
    assert wal.large.read(20).Index == 20
    assert len(segments_of(wal.directory)) <= 2
    wal.close()


@pytest.mark.parametrize("harm", ["data", "file"])
def test_an_unreadable_entry_names_the_file(tmp_path: Path, harm: str) -> None:
    wal = Wal.create(tmp_path / "wal", b"", segment_bytes=SMALL, fsync=False)
    wal.save(None, [raftpb.Entry(Index=1, Term=1, Data=b"precious" * 10)])
    wal.close()
    ((_, path),) = segments_of(wal.directory)
    if harm == "data":
        path.write_bytes(path.read_bytes().replace(b"precious", b"previous"))
    else:
        path.unlink()
    with pytest.raises(EntryLost, match=str(path)):
        wal.large.read(1)
