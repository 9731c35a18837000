"""Field-by-field comparison of two responses, with expected differences masked."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from google.protobuf.message import Message

from etcd_pinwheel.protos import etcdserverpb as pb

ABSENT = "absent"
"""The value of an unset field in a :class:`Delta`."""

SIZES = {
    # Sizes and positions differ between the servers, but are never 0.
    ("StatusResponse", "dbSize"),
    ("StatusResponse", "dbSizeInUse"),
    ("StatusResponse", "raftIndex"),
    ("StatusResponse", "raftAppliedIndex"),
}
UNORDERED = {
    # etcd iterates over a map for these, so their order is random.
    ("LeaseTimeToLiveResponse", "keys"),
    ("StatusResponse", "errors"),
}
LEASE_IDS = {("LeaseGrantResponse", "ID"), ("LeaseStatus", "ID")}
CHOSEN_BY_SERVER = 2**40
"""The ids of leases chosen by tests are smaller than those chosen by a server."""
REMAINING = ("LeaseTimeToLiveResponse", "TTL")
REMAINING_TOLERANCE_SECONDS = 5


@dataclass(frozen=True)
class Delta:
    """One difference; ``path`` omits the indices of repeated fields."""

    path: str
    etcd: str
    bundled: str

    def __str__(self) -> str:
        return f"{self.path}: etcd {self.etcd}, bundled {self.bundled}"


def plain(message: Message) -> dict[str, Any]:
    """Return a message as dicts, lists and Python values, without unset fields."""
    found: dict[str, Any] = {}
    for field, value in message.ListFields():
        if (message.DESCRIPTOR.name, field.name) in SIZES:
            found[field.name] = "some"
        elif (message.DESCRIPTOR.name, field.name) in LEASE_IDS and value > CHOSEN_BY_SERVER:
            found[field.name] = "chosen"
        elif field.message_type is None:
            found[field.name] = _values(message, field.name) if field.is_repeated else value
        elif field.is_repeated:
            found[field.name] = [plain(each) for each in value]
        else:
            found[field.name] = plain(value)
    return found


def _values(message: Message, name: str) -> list[Any]:
    values = list(getattr(message, name))
    return sorted(values) if (message.DESCRIPTOR.name, name) in UNORDERED else values


def deltas(etcd: Message, bundled: Message) -> list[Delta]:
    """Return the differences of two replies."""
    if type(etcd) is not type(bundled):
        return [Delta("type", type(etcd).__name__, type(bundled).__name__)]
    left, right = plain(etcd), plain(bundled)
    if isinstance(etcd, pb.LeaseTimeToLiveResponse):
        _ignore_elapsed_time(left, right)
    return list(between(left, right))


def _ignore_elapsed_time(left: dict[str, Any], right: dict[str, Any]) -> None:
    """Allow a lease's remaining TTL to differ by the time between the two responses."""
    field = REMAINING[1]
    bundled, theirs = right.get(field, 0), left.get(field, 0)
    if min(bundled, theirs) >= 0 and abs(bundled - theirs) <= REMAINING_TOLERANCE_SECONDS:
        right[field] = left[field] = theirs


def between(left: Any, right: Any, path: str = "") -> Iterator[Delta]:
    """Yield the differences of two structures of dicts and lists."""
    if isinstance(left, dict) and isinstance(right, dict):
        for name in sorted(left.keys() | right.keys()):
            inner = f"{path}.{name}" if path else name
            yield from between(left.get(name, ABSENT), right.get(name, ABSENT), inner)
    elif isinstance(left, list) and isinstance(right, list):
        if len(left) != len(right):
            yield Delta(f"{path}.length", str(len(left)), str(len(right)))
        for one, other in zip(left, right, strict=False):
            yield from between(one, other, f"{path}[]")
    elif left != right:
        yield Delta(path, str(left), str(right))
