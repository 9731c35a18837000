"""Clients: their operations, and checks of the replies."""

from typing import TYPE_CHECKING, Any

from etcd_pinwheel.protos.etcdserverpb import (
    CompactionRequest,
    Compare,
    DeleteRangeRequest,
    InternalAuthenticateRequest,
    InternalRaftRequest,
    LeaseGrantRequest,
    LeaseRevokeRequest,
    PutRequest,
    RequestOp,
    TxnRequest,
)
from etcd_pinwheel.server_stub.mvcc.watchable import WatchableStore

from .access import ROOT
from .violation import require

if TYPE_CHECKING:
    from .world import RaftCluster

_TIMEOUT_SECONDS = 2.0
_LATENCY_SECONDS = 0.001
USERS = ("u0", "u1", ROOT)


class Operation:
    """One call of one client."""

    def __init__(self, client: Client, request: InternalRaftRequest | None, key: bytes) -> None:
        """Create an operation. If ``request`` is None, it reads ``key``."""
        ledger = client.world.ledger
        self.client = client
        self.key = key
        self.token = client.token
        self.outcome = ""
        self._request = request
        self._floor_index = ledger.acknowledged_index
        self._floor_revision = ledger.acknowledged_revision

    @property
    def request(self) -> InternalRaftRequest:
        """The write request."""
        assert self._request is not None
        return self._request

    @property
    def is_read(self) -> bool:
        return self._request is None

    def written(self, response: Any) -> None:
        """Handle the response to a write, which is None if the applier has rejected it."""
        if self.outcome:
            return
        ledger = self.client.world.ledger
        index = ledger.index_of.get(self.request.header.ID, 0)
        require(index, "writes are applied before they are acknowledged", self.client.name)
        revision = ledger.expected[index].revision
        require(
            index > self._floor_index and revision >= self._floor_revision,
            "linearizable writes",
            f"{self.client.name} gets entry {index}, revision {revision}; it began when"
            f" entry {self._floor_index} and revision {self._floor_revision} were acknowledged",
        )
        ledger.acknowledge(index, revision)
        if self.request.HasField("authenticate") and response is not None:
            self.client.token = response.token
        self._ends("done", f"entry {index} revision {revision}")

    def reads(self, store: WatchableStore) -> None:
        """Read from the member's store, after the member has authorized the read."""
        if self.outcome:
            return
        ledger, revision = self.client.world.ledger, store.revision
        require(
            revision >= self._floor_revision,
            "linearizable reads",
            f"{self.client.name} reads at revision {revision}; it began when"
            f" {self._floor_revision} was acknowledged",
        )
        kvs = store.range(self.key, b"").kvs
        value = kvs[0].value if kvs else None
        expected = ledger.model.value_at(self.key, revision)
        require(
            value == expected,
            "reads what was written",
            f"{self.client.name} reads {value!r} at revision {revision}, written was {expected!r}",
        )
        ledger.acknowledge(0, revision)
        self._ends("done", f"reads revision {revision}")

    def has_bad_token(self) -> None:
        """Fail because of the token; the client needs a new one."""
        if self.client.token == self.token:
            self.client.token = ""
        self.fails("refused")

    def fails(self, how: str) -> None:
        """Fail: "refused" before it could take effect, or "unknown"."""
        if self.outcome:
            return
        if how == "refused" and self._request is not None:
            self.client.world.ledger.refused_ids.add(self._request.header.ID)
        self._ends(how, "")

    def _ends(self, outcome: str, detail: str) -> None:
        self.outcome = outcome
        self.client.ended(self, detail)


class Client:
    """A client that makes one call after another."""

    def __init__(self, world: RaftCluster, number: int) -> None:
        self.world = world
        self.name = f"c{number}"
        self.token = ""
        self.counts = dict.fromkeys(("done", "refused", "unknown"), 0)
        self._leases: list[int] = []
        self._serial = 0

    def begin(self) -> None:
        """Make the next call while the workload lasts."""
        world = self.world
        if not world.clients_run:
            return
        operation = self._draw()
        self.ask(operation, world.random.choice(world.serving()))

    def ask(self, operation: Operation, member_id: int) -> None:
        """Send an operation to a member."""
        world = self.world
        world.trace.note(self.name, f"asks m{member_id}: {_described(operation)}")
        world.clock.after(
            _LATENCY_SECONDS * world.random.random(), self._arrive, operation, member_id
        )
        world.clock.after(_TIMEOUT_SECONDS, operation.fails, "unknown")

    def ended(self, operation: Operation, detail: str) -> None:
        """Record the outcome, and schedule the next call after a delay."""
        world = self.world
        self.counts[operation.outcome] += 1
        world.trace.note(self.name, f"{operation.outcome} {detail}")
        world.clock.after(world.profile.think_seconds * 2 * world.random.random(), self.begin)

    def _arrive(self, operation: Operation, member_id: int) -> None:
        member = self.world.members[member_id]
        if not member.is_up:
            operation.fails("refused")
            return
        member.enter(member.service.serve, operation)

    # Drawing operations

    def _draw(self) -> Operation:
        world = self.world
        random, profile = world.random, world.profile
        if profile.has_users and not self.token and random.random() < 0.5:
            return self._log_in(random.choice(USERS))
        key = b"k%d" % random.randrange(profile.keys)
        kind = random.random()
        if kind < 0.35:
            return Operation(self, None, key)
        request = InternalRaftRequest()
        request.header.ID = world.new_request_id()
        if kind < 0.65:
            request.put.CopyFrom(PutRequest(key=key, value=self._value()))
        elif kind < 0.75:
            end = b"l" if kind < 0.68 else b""
            request.delete_range.CopyFrom(DeleteRangeRequest(key=key, range_end=end))
        elif kind < 0.9 or not (profile.leases or profile.compacts):
            request.txn.CopyFrom(self._txn(key))
        elif profile.leases and (kind < 0.97 or not profile.compacts):
            self._draw_lease(request, key)
        else:
            revision = max(1, world.ledger.model.revision - random.randrange(6))
            request.compaction.CopyFrom(CompactionRequest(revision=revision))
        return Operation(self, request, key)

    def _log_in(self, user: str) -> Operation:
        self._serial += 1
        login = InternalAuthenticateRequest(name=user, simple_token=f"{self.name}-{self._serial}")
        return self._write(authenticate=login)

    def _write(self, **change: Any) -> Operation:
        """Return the operation that writes one request to the log."""
        request = InternalRaftRequest(**change)
        request.header.ID = self.world.new_request_id()
        return Operation(self, request, b"")

    def _draw_lease(self, request: InternalRaftRequest, key: bytes) -> None:
        random = self.world.random
        if not self._leases or random.random() < 0.3:
            lease_id = self.world.new_request_id()
            self._leases.append(lease_id)
            request.lease_grant.CopyFrom(LeaseGrantRequest(ID=lease_id, TTL=random.randint(1, 3)))
        elif random.random() < 0.6:
            lease_id = random.choice(self._leases)
            request.put.CopyFrom(PutRequest(key=key, value=self._value(), lease=lease_id))
        else:
            request.lease_revoke.CopyFrom(LeaseRevokeRequest(ID=random.choice(self._leases)))

    def _txn(self, key: bytes) -> TxnRequest:
        """Compare and swap, using a recently seen revision."""
        known = self.world.ledger.model.modified_at(key)
        compare = Compare(target=Compare.MOD, result=Compare.EQUAL, key=key, mod_revision=known)
        then = [RequestOp(request_put=PutRequest(key=key, value=self._value()))]
        if self.world.random.random() < 0.5:
            other = b"k%d" % self.world.random.randrange(self.world.profile.keys)
            if other != key:
                then.append(RequestOp(request_delete_range=DeleteRangeRequest(key=other)))
        return TxnRequest(compare=[compare], success=then)

    def _value(self) -> bytes:
        self._serial += 1
        filling = "." * self.world.random.randrange(self.world.profile.value_bytes)
        return f"{self.name}-{self._serial}{filling}".encode()


def _described(operation: Operation) -> str:
    if operation.is_read:
        return f"read {operation.key.decode()}"
    request = operation.request
    kind = next(field.name for field, _ in request.ListFields() if field.name != "header")
    return f"{kind} {operation.key.decode()} #{request.header.ID:x}"
