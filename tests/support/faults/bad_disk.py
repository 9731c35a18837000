"""Silent corruption of a bundled member's store."""

from etcd_pinwheel.protos.mvccpb import KeyValue
from etcd_pinwheel.server_stub.auth.store import REVISION_KEY
from etcd_pinwheel.server_stub.local import AnyMember
from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.storage.backend import LmdbBackend


def change_a_value(member: AnyMember) -> None:
    """Change the value of the key "balance" in a stopped member's store, as a bad disk might."""
    backend = LmdbBackend(member.data_dir / "data" / "member" / "snap" / "db")
    for key, record in backend.range(Bucket.KEY, b""):
        stored = KeyValue.FromString(record)
        if stored.key == b"balance":
            stored.value = b"9" + stored.value[1:]
            backend.put(Bucket.KEY, key, stored.SerializeToString())
    backend.commit()
    backend.close()


def shift_auth_revision(member: AnyMember, offset: int) -> None:
    """Change a stopped member's auth revision, as if it had skipped or repeated auth entries."""
    backend = LmdbBackend(member.data_dir / "data" / "member" / "snap" / "db")
    revision = int.from_bytes(backend.get(Bucket.AUTH, REVISION_KEY) or b"", "big")
    backend.put(Bucket.AUTH, REVISION_KEY, (revision + offset).to_bytes(8, "big"))
    backend.commit()
    backend.close()
