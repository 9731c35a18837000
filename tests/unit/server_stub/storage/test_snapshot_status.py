"""The output of ``snapshot status`` for damaged files."""

from pathlib import Path

import pytest

from etcd_pinwheel.protos.mvccpb import KeyValue
from etcd_pinwheel.server_stub.bbolt.reader import BboltDamaged
from etcd_pinwheel.server_stub.bbolt.writer import BboltWriter
from etcd_pinwheel.server_stub.storage.snapshot_status import read_status

FIRST = (1).to_bytes(8, "big") + b"_" + bytes(8)


def written(path: Path, key: bytes, version: bytes) -> Path:
    with path.open("wb") as file:
        writer = BboltWriter(file)
        writer.add_bucket(b"key", [(FIRST, key)])
        writer.add_bucket(b"meta", [(b"storageVersion", version)])
        writer.finish()
    return path


def test_a_row_that_is_not_a_key_is_reported(tmp_path: Path) -> None:
    good = KeyValue(key=b"a").SerializeToString()
    assert read_status(written(tmp_path / "good", good, b"3.6.0")).keys == 1
    with pytest.raises(BboltDamaged, match="is not a KeyValue"):
        read_status(written(tmp_path / "bad", b"\xff", b"3.6.0"))


def test_a_version_that_is_not_text_is_reported(tmp_path: Path) -> None:
    good = KeyValue(key=b"a").SerializeToString()
    assert (
        read_status(written(tmp_path / "odd", good, b"3.\xff")).version
        == "3.\N{REPLACEMENT CHARACTER}"
    )
