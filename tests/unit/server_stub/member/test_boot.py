"""The number of times that a start reads the log."""

from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.storage import wal_reader
from tests.support.server_stub.inprocess.served import Served


async def test_a_start_reads_the_log_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """However the member ended, and even if a snapshot covers part of the log."""
    async with Served(tmp_path / "data", snapshot_count=5) as served:
        for number in range(20):
            await served.put(b"%d" % number)
        await served.restart()
        read: list[Path] = []
        read_segment = wal_reader._read_segment

        def noted(path: Path, *rest: object, **options: object) -> tuple[int, int]:
            read.append(path)
            return read_segment(path, *rest, **options)  # type: ignore[arg-type]

        monkeypatch.setattr(wal_reader, "_read_segment", noted)
        await served.restart()
        assert len(read) == len(set(read)) == 1
        assert await served.put(b"again") == 22
