"""A real etcd and the bundled server, which get the same requests and must respond alike."""

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from google.protobuf.message import Message

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc

from .comparison import Delta, deltas
from .differences import Excuses
from .remote import Outcome, Remote

EVERYTHING: dict[str, Any] = {"key": b"\0", "range_end": b"\0"}
TOKENS = {"token", "authorization"}
MARKER = b"~marker"
"""A key that no program uses, for fences and resets."""


SHOWN = 20
"""The maximum number of differences in an error."""


class Disagreement(AssertionError):
    """The two servers responded differently, and no known difference explains it."""

    def __init__(self, what: str, found: Iterable[Delta]) -> None:
        lines = list(map(str, found))
        left_out = [f"and {len(lines) - SHOWN} more"] if len(lines) > SHOWN else []
        super().__init__("\n    ".join([what, *lines[:SHOWN], *left_out]))


class Pair:
    """Both servers in lockstep. Every request goes to both, so their revisions stay equal."""

    def __init__(self, etcd: Remote, bundled: Remote, excuses: Excuses | None = None) -> None:
        self.etcd = etcd
        self.bundled = bundled
        self.excuses = excuses or Excuses()
        self.settle_seconds = 15.0
        """How long a stream may take to deliver expected messages."""
        self.base_revision = 0
        """The store's revision after the last :meth:`reset`."""
        self.revision = 0
        """The newest revision in any reply."""
        self.compacted_revision = 0
        self._compactions: set[int] = set()
        """Every revision at which the servers were compacted, including by ``reset``."""

    @property
    def sides(self) -> tuple[Remote, Remote]:
        return self.etcd, self.bundled

    def call(
        self,
        rpc: Rpc[Any, Any],
        request: Message | None = None,
        metadata: tuple[tuple[str, str], ...] = (),
        **fields: Any,
    ) -> Outcome:
        """Call both; raise :class:`Disagreement` if they differ; return etcd's outcome."""
        asked = rpc.request(**fields) if request is None else request
        outcome = self.etcd.call(rpc, asked, metadata)
        our = self.bundled.call(rpc, asked, metadata)
        self.compare(rpc, asked, outcome, our, token=bool(TOKENS & dict(metadata).keys()))
        self._note_revisions(rpc, asked, outcome)
        return outcome

    def call_raw(self, where: str, path: str, payload: bytes, **options: Any) -> str:
        """Send raw bytes to a path of both; return etcd's status."""
        etcd, bundled = self.on_each(lambda side: side.call_raw(path, payload, **options).status)
        found = [Delta("status", etcd, bundled)] if etcd != bundled else []
        left = list(self.excuses.unexplained(where, found))
        if left:
            raise Disagreement(f"{path} {payload[:100]!r}", left)
        return str(etcd)

    def compare(
        self, rpc: Rpc[Any, Any], asked: Message, etcd: Outcome, bundled: Outcome, *, token: bool
    ) -> None:
        """Compare two outcomes of one request, made with or without a ``token``."""
        left = list(self._unexplained(rpc, asked, etcd, bundled, token))
        if left:
            text = " ".join(str(asked).split())[:2000]
            raise Disagreement(f"{rpc.path} {{{text}}}", left)

    def compare_replies(self, where: str, asked: Message | None, etcd: Any, bundled: Any) -> None:
        """Compare two replies, for example of a stream."""
        left = list(self.excuses.unexplained(where, deltas(etcd, bundled), asked))
        if left:
            raise Disagreement(f"{where} {asked}", left)

    def _unexplained(
        self, rpc: Rpc[Any, Any], asked: Message, etcd: Outcome, bundled: Outcome, token: bool
    ) -> Iterator[Delta]:
        found: list[Delta] = []
        if etcd.status != bundled.status:
            found.append(Delta("status", etcd.status, bundled.status))
        elif isinstance(asked, pb.TxnRequest) and etcd.status == "OK":
            yield from self._unexplained_in_txn(asked, etcd.reply, bundled.reply)
            return
        if len(etcd.replies) != len(bundled.replies) and not found:
            counts = map(str, (len(etcd.replies), len(bundled.replies)))
            found.append(Delta("replies.length", *counts))
        for theirs, our in zip(etcd.replies, bundled.replies, strict=False):
            found += deltas(theirs, our)
        # Facts that a row of the table may require in addition to the fields of the request:
        at = getattr(asked, "revision", None)
        facts = {"token": token, "at_compacted_revision": at in self._compactions}
        yield from self.excuses.unexplained(rpc.name, found, asked, **facts)

    def _unexplained_in_txn(self, asked: pb.TxnRequest, etcd: Any, bundled: Any) -> Iterator[Delta]:
        """Compare each operation's response, given its request, and then the other fields."""
        branch = asked.success if etcd.succeeded else asked.failure
        if len(branch) == len(etcd.responses) == len(bundled.responses):
            for op, theirs, our in zip(branch, etcd.responses, bundled.responses, strict=True):
                yield from self._unexplained_in_op(op, theirs, our)
            etcd, bundled = _without_responses(etcd), _without_responses(bundled)
        yield from self.excuses.unexplained("Txn", deltas(etcd, bundled), asked)

    def _unexplained_in_op(self, op: pb.RequestOp, etcd: Any, bundled: Any) -> Iterator[Delta]:
        kind = op.WhichOneof("request") or ""
        answer = kind.replace("request_", "response_")
        if not (etcd.WhichOneof("response") == bundled.WhichOneof("response") == answer):
            yield from deltas(etcd, bundled)
            return
        asked, theirs, our = getattr(op, kind), getattr(etcd, answer), getattr(bundled, answer)
        if kind == "request_txn":
            yield from self._unexplained_in_txn(asked, theirs, our)
            return
        where = {"request_range": "Range", "request_put": "Put"}.get(kind, "DeleteRange")
        yield from self.excuses.unexplained(where, deltas(theirs, our), asked)

    def _note_revisions(self, rpc: Rpc[Any, Any], asked: Any, outcome: Outcome) -> None:
        if outcome.status != "OK":
            return
        for reply in outcome.replies:
            header = getattr(reply, "header", None)
            self.revision = max(self.revision, header.revision if header else 0)
        if rpc is rpcs.KV_COMPACT:
            self.compacted_revision = asked.revision
            self._compactions.add(asked.revision)

    def reset(self) -> None:
        """Reset both servers: one marker key, no lease, no alarm, compacted, at the same revision.

        Each server is reset on its own, because their revisions may differ after a disagreement.
        The second compaction makes their hashes equal: the hash of the first one still covers all
        that was written since the one before.
        """
        meeting = max(_empty(side) for side in self.sides) + 1
        for side in self.sides:
            while _put_marker(side) < meeting:
                pass
            _delete_all(side)
            for _ in range(2):
                compact = pb.CompactionRequest(revision=_put_marker(side), physical=True)
                assert side.call(rpcs.KV_COMPACT, compact).status == "OK"
                self._compactions.add(compact.revision)
        self.base_revision = self.revision = self.compacted_revision = meeting + 3
        self.call(rpcs.KV_RANGE, **EVERYTHING)
        self.call(rpcs.LEASE_LEASE_LEASES)

    def close(self) -> None:
        self.etcd.close()
        self.bundled.close()

    def on_each(self, do: Callable[[Remote], Any]) -> tuple[Any, Any]:
        """Call `do` with etcd and then with the bundled server, and return both results."""
        return do(self.etcd), do(self.bundled)


def _without_responses(reply: Any) -> Any:
    rest = type(reply)()
    rest.CopyFrom(reply)
    rest.ClearField("responses")
    return rest


def _empty(side: Remote) -> int:
    """Delete all leases, alarms and keys of one server; return its revision."""
    for alarm in side.call(rpcs.MAINTENANCE_ALARM, pb.AlarmRequest()).reply.alarms:
        off = pb.AlarmRequest(
            action=pb.AlarmRequest.DEACTIVATE, memberID=alarm.memberID, alarm=alarm.alarm
        )
        side.call(rpcs.MAINTENANCE_ALARM, off)
    for lease in side.call(rpcs.LEASE_LEASE_LEASES, pb.LeaseLeasesRequest()).reply.leases:
        side.call(rpcs.LEASE_LEASE_REVOKE, pb.LeaseRevokeRequest(ID=lease.ID))
    return _delete_all(side)


def _delete_all(side: Remote) -> int:
    outcome = side.call(rpcs.KV_DELETE_RANGE, pb.DeleteRangeRequest(**EVERYTHING))
    return int(outcome.reply.header.revision)


def _put_marker(side: Remote) -> int:
    outcome = side.call(rpcs.KV_PUT, pb.PutRequest(key=MARKER, value=b"start"))
    return int(outcome.reply.header.revision)
