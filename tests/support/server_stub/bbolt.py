"""Write and read whole bbolt files."""

from collections.abc import Mapping
from pathlib import Path
from unittest.mock import patch

from etcd_pinwheel.server_stub.bbolt import writer
from etcd_pinwheel.server_stub.bbolt.reader import BboltReader

Buckets = Mapping[bytes, Mapping[bytes, bytes]]


def write(path: Path, buckets: Buckets, page_bytes: int = 4096) -> None:
    """Write buckets. Small pages give a deep tree with few keys."""
    with patch.object(writer, "PAGE_BYTES", page_bytes), path.open("wb") as file:
        made = writer.BboltWriter(file)
        for name, rows in buckets.items():
            made.add_bucket(name, sorted(rows.items()))
        made.finish()


def read(path: Path) -> Buckets:
    """Return a file's contents. Raises ``BboltDamaged``."""
    with BboltReader(path) as file:
        return {name: dict(file.rows(name)) for name in file.buckets}
