"""A write-ahead log after a power cut: it ends with an incomplete record."""

from pathlib import Path

from etcd_pinwheel.server_stub.local import AnyMember
from etcd_pinwheel.server_stub.storage.record import RecordEncoder, RecordType
from etcd_pinwheel.server_stub.storage.wal_reader import read_wal

_PAGE_BYTES = 4096


def wal_of(member: AnyMember) -> Path:
    """Return the WAL directory of a bundled member."""
    return member.data_dir / "data" / "member" / "wal"


def tear(member: AnyMember) -> None:
    """Append an incomplete record to the log of a stopped member."""
    _, end = read_wal(wal_of(member))
    frame = RecordEncoder(end.crc).frame(RecordType.ENTRY, b"x" * 5000)
    to_the_next_page = _PAGE_BYTES - end.offset % _PAGE_BYTES
    with end.path.open("r+b") as file:
        file.seek(end.offset)
        file.write(frame[:to_the_next_page])
