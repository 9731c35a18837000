"""Everything that clients can read from a cluster, as data to compare."""

import json
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from hashlib import sha256
from typing import Any

from etcd_pinwheel import Client, EtcdError, HashKV, KeyValue
from tests.support.waiting import eventually

ALL = {"key": b"\0", "from_key": True}


def contents_of(endpoints: Sequence[str], expected: dict[str, Any]) -> dict[str, Any]:
    """Read the cluster as it was at the expected revision; all its members must agree."""
    revision = expected["revision"]
    with Client(endpoints, timeout=20) as etcd:
        hashes = {
            (found.hash, found.compact_revision) for found in _hashes(etcd, endpoints, revision)
        }
        assert len(hashes) == 1, f"the members differ at revision {revision}: {hashes}"
        ((value, compact_revision),) = hashes
        leases = [etcd.leases.time_to_live(lease, keys=True) for lease in etcd.leases.list()]
        found = {
            "revision": revision,
            "hash_kv": value,
            "compact_revision": compact_revision,
            "keys": etcd.count(**ALL, revision=revision),
            "history": {
                each: digest(_fields(etcd.range(**ALL, revision=int(each)).kvs))
                for each in expected["history"]
            },
            "leases": {
                f"{lease.id:x}": (lease.granted_ttl, digest(sorted(lease.keys)), len(lease.keys))
                for lease in leases
            },
            "alarms": sorted((f"{a.member_id:x}", a.type.name) for a in etcd.maintenance.alarms()),
            "members": sorted(
                (f"{m.id:x}", m.name, m.peer_urls, m.learner) for m in etcd.members.list()
            ),
            "cluster": f"{etcd.range('x').header.cluster_id:x}",
            "events": _events(etcd, max(compact_revision, 1) + 1, revision),
        }
    return json.loads(json.dumps(found))  # with lists for tuples, as in the file


def digest(parts: Iterable[Any]) -> str:
    whole = sha256()
    for part in parts:
        data = part if isinstance(part, bytes) else str(part).encode()
        whole.update(len(data).to_bytes(4, "big") + data)
    return whole.hexdigest()


def _fields(kvs: Iterable[KeyValue]) -> Iterator[Any]:
    for kv in kvs:
        yield from (kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease)


def _hashes(etcd: Client, endpoints: Sequence[str], revision: int) -> Iterator[HashKV]:
    """Ask each member; one that has just started may still be behind."""
    for endpoint in endpoints:
        hash_kv = partial(etcd.maintenance.hash_kv, endpoint, revision=revision)
        yield eventually(hash_kv, ignoring=EtcdError)


def _events(etcd: Client, first: int, last: int) -> tuple[int, str]:
    """Watch all changes of these revisions; return their number and digest."""
    events: list[Any] = []
    with etcd.watch(**ALL, start_revision=first, prev_kv=True) as watch:
        batches = watch.batches()
        while first <= last and watch.revision < last:
            for event in next(batches).events:
                before = event.prev_kv and (event.prev_kv.value, event.prev_kv.mod_revision)
                if event.revision <= last:
                    events += [event.type.name, event.key, event.value, event.revision, before]
    return len(events) // 5, digest(events)
