"""The request generator. It does no I/O, and a seed determines its choices.

Requests come in rounds. Each round first restores a working set of users and permissions, so that
most of its requests get past the permission check, and then favors one group of request types.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from etcd_pinwheel.protos import etcdserverpb, rpcs
from etcd_pinwheel.protos.rpc import Rpc

from .messages import PASSWORD, ROOT, Request, Token, request
from .values import ALL_KEYS, INVALID_URLS, LEASE_IDS, PREFIXES, ROLES, USERS, Values, prefix_end

QUOTA_BYTES = 6_000_000
LEASE_CHECKPOINT = Rpc(
    "/raft/LeaseCheckpoint",
    etcdserverpb.LeaseCheckpointRequest,
    etcdserverpb.LeaseCheckpointResponse,
)
"""Not a real RPC. Leaders write checkpoints only every 5 minutes, so the driver proposes them."""

_READ_WRITE = 2
_DEPTHS = (10, 31, 48, 49, 50, 51, 99, 100, 101, 126)
"""Around the recursion limit of Python's protobuf, and up to etcd's default for --max-txn-ops."""
_ROUNDS_PER_FILL = 8
_BALLAST = b"/a/ballast"
_BALLAST_BYTES = 700_000
_VERSIONS = (b"3.4", b"3.5", b"3.6", b"3.5.0", b"3.6.1", b"3.7", b"4.0", b"", b"x")

_Fields = dict[str, Any]


@dataclass
class ClusterView:
    """The facts about the cluster that requests refer to. The driver keeps them current."""

    member_ids: Sequence[int] = ()
    learner_urls: Sequence[bytes] = ()
    """Peer URLs that the driver has reserved, and on which nothing listens."""
    learner_id: int = 0
    revision: int = 1


class Generator:
    """An endless, reproducible sequence of requests."""

    def __init__(self, values: Values, view: ClusterView) -> None:
        self._values = values
        self._view = view
        self._rounds = 0
        self._guest = b"guest"
        """This round's user with an unusual name."""
        self._granted: list[tuple[bytes, _Fields]] = []
        """The role and key range of recent grants, for repeating and revoking them."""

    def round(self, size: int) -> Iterator[Request]:
        """Yield the setup of a round, and then ``size`` random requests."""
        v = self._values
        for made in self._setup():
            made.is_setup = True
            yield self._routed(made)
        groups = [self._kv_types(), self._lease_types(), self._auth_types(), self._cluster_types()]
        favored = v.choice(groups[:3])
        weights = {
            server_kind: weight * (3 if group is favored else 1)
            for group in groups
            for server_kind, weight in group.items()
        }
        self._rounds += 1
        fills = self._rounds % _ROUNDS_PER_FILL == 3 and "quota" not in v.without
        fill_at = size * 2 // 3 if fills else None
        concurrency = 0.8 if v.chance(0.3, "concurrency") else 0
        for position in range(size):
            if position == fill_at:
                yield from self._fill_quota()
            made = self._routed(v.weighted(weights)())
            if v.chance(0.03):
                made.token = v.choice((Token.STALE, Token.NONE))
            is_from_client = made.rpc is not LEASE_CHECKPOINT
            if v.chance(0.03, "unknown-fields") and is_from_client:
                v.add_unknown_fields(made.message)
            if v.chance(0.005, "unknown-fields") and is_from_client:
                made.suffix = v.nested_groups()
            made.is_concurrent = v.chance(concurrency)
            yield made
            if made.rpc is rpcs.MAINTENANCE_ALARM and made.message.action == 1:
                yield from map(self._routed, self._during_alarm(made, weights))
        if fill_at is not None:
            yield from self._free_space()

    def _routed(self, made: Request) -> Request:
        made.member = self._values.randrange(len(self._view.member_ids))
        return made

    def _by_anyone(self, rpc: Rpc[Any, Any], fields: _Fields, root_share: float = 0.3) -> Request:
        made = request(rpc, **fields)
        if not self._values.chance(root_share):
            made.user = self._values.choice((*USERS, *USERS, self._guest))
        return made

    def _by_admin(self, rpc: Rpc[Any, Any], **fields: Any) -> Request:
        return self._by_anyone(rpc, fields, root_share=0.93)

    # Scripted sequences

    def _setup(self) -> Iterator[Request]:
        v = self._values
        yield request(rpcs.AUTH_USER_ADD, name=ROOT, password=PASSWORD)
        yield request(rpcs.AUTH_USER_GRANT_ROLE, user=ROOT, role=ROOT)
        for role in ROLES:
            yield request(rpcs.AUTH_ROLE_ADD, name=role)
            for prefix in v.sample(PREFIXES, 3):
                perm = {"permType": _READ_WRITE, "key": prefix, "range_end": prefix_end(prefix)}
                yield request(rpcs.AUTH_ROLE_GRANT_PERMISSION, name=role, perm=perm)
        self._guest = v.unusual_name()
        for user in (*USERS, self._guest):
            yield request(rpcs.AUTH_USER_ADD, name=user, password=PASSWORD)
            yield request(rpcs.AUTH_USER_CHANGE_PASSWORD, name=user, password=PASSWORD)
            for role in v.sample(ROLES, 2):
                yield request(rpcs.AUTH_USER_GRANT_ROLE, user=user, role=role)
        for lease_id in v.sample(LEASE_IDS, 6):
            yield request(rpcs.LEASE_LEASE_GRANT, ID=lease_id, TTL=v.choice((1, 600, 600)))
        yield request(rpcs.AUTH_AUTH_ENABLE if v.chance(0.75) else rpcs.AUTH_AUTH_DISABLE)

    def _during_alarm(self, alarm: Request, weights: dict[Any, float]) -> Iterator[Request]:
        """Send a few requests and clear the alarm, which would otherwise reject the whole round."""
        for _ in range(self._values.randrange(8)):
            yield self._values.weighted(weights)()
        member_id, kind = alarm.message.memberID, alarm.message.alarm
        yield request(rpcs.MAINTENANCE_ALARM, action=2, memberID=member_id, alarm=kind)

    def _fill_quota(self) -> Iterator[Request]:
        """Exceed the quota through one member, which raises the alarm in the user's name."""
        user = self._values.choice(USERS)
        yield request(rpcs.AUTH_AUTH_ENABLE)
        perm = {"permType": _READ_WRITE, "key": _BALLAST}
        yield request(rpcs.AUTH_ROLE_GRANT_PERMISSION, name=ROLES[0], perm=perm)
        yield request(rpcs.AUTH_USER_GRANT_ROLE, user=user, role=ROLES[0])
        member = self._values.randrange(len(self._view.member_ids))
        for _ in range(QUOTA_BYTES // _BALLAST_BYTES + 4):
            put = request(rpcs.KV_PUT, member, key=_BALLAST, value=bytes(_BALLAST_BYTES))
            put.user = user
            yield put

    def _free_space(self) -> Iterator[Request]:
        yield request(rpcs.KV_DELETE_RANGE, key=_BALLAST)
        yield request(rpcs.KV_DELETE_RANGE, key=b"\0", range_end=ALL_KEYS)
        for member in range(len(self._view.member_ids)):
            yield request(rpcs.KV_COMPACT, member, revision=self._view.revision, physical=True)
            yield request(rpcs.MAINTENANCE_DEFRAGMENT, member)

    # Keys

    def _kv_types(self) -> dict[Callable[[], Request], float]:
        return {
            lambda: self._by_anyone(rpcs.KV_PUT, self._put()): 16,
            lambda: self._by_anyone(rpcs.KV_DELETE_RANGE, self._delete()): 4,
            self._txn_request: 22,
            self._compact: 1.5,
        }

    def _put(self) -> _Fields:
        v = self._values
        put: _Fields = {"key": v.key(), "prev_kv": v.chance(0.2)}
        put |= {"ignore_value": v.chance(0.03), "ignore_lease": v.chance(0.03)}
        if not put["ignore_value"] or v.chance(0.1):
            put["value"] = v.value()
        if v.chance(0.02 if put["ignore_lease"] else 0.15):
            put["lease"] = v.lease_id()
        return put

    def _delete(self) -> _Fields:
        return {**self._values.key_range(), "prev_kv": self._values.chance(0.3)}

    def _range(self) -> _Fields:
        v = self._values
        fields: _Fields = {**v.key_range()}
        if v.chance(0.15):
            fields["revision"] = self._revision()
        if v.chance(0.3):
            fields |= {"sort_order": v.enum(3), "sort_target": v.enum(5)}
            fields |= {"limit": v.number(v.randrange(3)), v.choice(("keys_only", "count_only")): 1}
        if v.chance(0.1):
            bound = f"{v.choice(('min', 'max'))}_{v.choice(('mod', 'create'))}_revision"
            fields[bound] = self._revision()
        return fields

    def _revision(self) -> int:
        offset = self._values.choice((0, 0, 0, -1, -1, -2, -5, -20, 1, 2))
        return self._values.number(self._view.revision + offset)

    def _compare(self) -> _Fields:
        v = self._values
        operands = {
            "version": v.number(v.randrange(3)),
            "create_revision": v.choice((0, self._revision())),
            "mod_revision": v.choice((0, self._revision())),
            "value": v.value(),
            "lease": v.choice((0, v.lease_id())),
        }
        target = v.enum(5)
        names = list(operands)
        name = names[target] if 0 <= target < 5 and v.chance(0.9) else v.choice(names)
        operand = {name: operands[name]} if v.chance(0.95) else {}
        return {**v.key_range(), "result": v.enum(4), "target": target, **operand}

    def _operation(self, level: int) -> _Fields:
        v = self._values
        if v.chance(0.005):
            return {}
        if level < 3 and v.chance(0.15):
            return {"request_txn": self._txn(level + 1)}
        if v.chance(0.25, "txn-reads"):
            return {"request_range": self._range()}
        if v.chance(0.25):
            return {"request_delete_range": self._delete()}
        return {"request_put": self._put()}

    def _txn(self, level: int = 0) -> _Fields:
        v = self._values
        if level == 0 and v.chance(0.02):  # The usual way to replace the contents of a store.
            delete = {"request_delete_range": {"key": b"\0", "range_end": ALL_KEYS}}
            return {"success": [delete, {"request_put": self._put()}]}
        return {
            "compare": [self._compare() for _ in range(v.choice((0, 0, 1, 1, 2)))],
            "success": [self._operation(level) for _ in range(v.choice((0, 1, 1, 2, 2, 3)))],
            "failure": [self._operation(level) for _ in range(v.choice((0, 0, 1, 2)))],
        }

    def _txn_request(self) -> Request:
        made = self._by_anyone(rpcs.KV_TXN, self._txn())
        if self._values.chance(0.03, "deep-txns"):
            made.depth = self._values.choice(_DEPTHS)
        return made

    def _compact(self) -> Request:
        physical = self._values.chance(0.3)
        # After a compaction to revision 0, HashKV returns that compaction's cached hash instead of
        # the current one, until the member restarts. The comparison could not work.
        revision = self._revision() or -1
        return self._by_admin(rpcs.KV_COMPACT, revision=revision, physical=physical)

    # Leases

    def _lease_types(self) -> dict[Callable[[], Request], float]:
        v = self._values
        types = {
            self._grant_lease: 3,
            lambda: self._by_anyone(rpcs.LEASE_LEASE_REVOKE, {"ID": v.lease_id()}): 2,
            lambda: self._by_anyone(rpcs.LEASE_LEASE_KEEP_ALIVE, {"ID": v.lease_id()}): 0.5,
        }
        return types if "lease-checkpoints" in v.without else {**types, self._checkpoint: 0.5}

    def _grant_lease(self) -> Request:
        v = self._values
        if v.chance(0.35):  # The member picks the ID. No request revokes the lease, so it expires.
            return self._by_anyone(rpcs.LEASE_LEASE_GRANT, {"TTL": v.choice((-1, 0, 1, 3))})
        ttl = v.number(v.choice((0, 1, 3, 60, 600, 9_000_000_000)))
        return self._by_anyone(rpcs.LEASE_LEASE_GRANT, {"ID": v.lease_id(), "TTL": ttl})

    def _checkpoint(self) -> Request:
        v = self._values
        checkpoints = [
            {"ID": v.lease_id(), "remaining_TTL": v.choice((0, 1, 30, 500))}
            for _ in range(v.randrange(4))
        ]
        return request(LEASE_CHECKPOINT, checkpoints=checkpoints)

    # Auth

    def _auth_types(self) -> dict[Callable[[], Request], float]:
        v, admin = self._values, self._by_admin
        return {
            self._add_user: 1.5,
            self._change_password: 0.5,
            self._grant_permission: 5,
            self._revoke_permission: 1.5,
            self._log_in: 1,
            lambda: admin(rpcs.AUTH_USER_DELETE, name=v.user()): 0.3,
            lambda: admin(rpcs.AUTH_USER_GRANT_ROLE, user=v.user(), role=v.role()): 2,
            lambda: admin(rpcs.AUTH_USER_REVOKE_ROLE, name=v.user(), role=v.role()): 1,
            lambda: admin(rpcs.AUTH_ROLE_ADD, name=v.role()): 1.5,
            lambda: admin(rpcs.AUTH_ROLE_DELETE, role=v.role()): 0.4,
            lambda: self._by_anyone(rpcs.AUTH_USER_GET, {"name": v.user()}, 0.6): 0.3,
            lambda: self._by_anyone(rpcs.AUTH_ROLE_GET, {"role": v.role()}, 0.6): 0.3,
            lambda: admin(v.choice((rpcs.AUTH_USER_LIST, rpcs.AUTH_ROLE_LIST))): 0.3,
            lambda: admin(rpcs.AUTH_AUTH_STATUS): 0.2,
            lambda: admin(rpcs.AUTH_AUTH_ENABLE): 0.3,
            lambda: admin(rpcs.AUTH_AUTH_DISABLE): 0.15,
        }

    def _credentials(self) -> _Fields:
        v = self._values
        name = v.user()
        unusual = (
            {},
            {"password": b"\xff"},
            {"password": b"p" * 73},  # One byte more than bcrypt accepts.
            {"hashedPassword": b"not base64"},
            {"hashedPassword": b"bm90IGJjcnlwdA=="},
            {"hashedPassword": b"bm90\nIGJj\r\ncnlwdB=="},
            {"hashedPassword": b"bm90IGJjcnlwdA"},
            {"hashedPassword": b"\xff", "password": PASSWORD},
        )
        if v.chance(0.25) and name != ROOT:  # The comparison must be able to log in as root.
            return {"name": name, **v.choice(unusual)}
        return {"name": name, "password": PASSWORD}

    def _add_user(self) -> Request:
        v, fields = self._values, self._credentials()
        if v.chance(0.3):
            fields["options"] = {"no_password": v.chance(0.3) and fields["name"] != ROOT}
        return self._by_admin(rpcs.AUTH_USER_ADD, **fields)

    def _change_password(self) -> Request:
        return self._by_admin(rpcs.AUTH_USER_CHANGE_PASSWORD, **self._credentials())

    def _log_in(self) -> Request:
        v = self._values
        password = PASSWORD if v.chance(0.8) else v.choice((b"", b"wrong", b"\xff"))
        made = request(rpcs.AUTH_AUTHENTICATE, name=v.user(), password=password)
        made.token = Token.NONE
        return made

    def _grant_permission(self) -> Request:
        v = self._values
        role, key_range = v.role(), v.key_range()
        if self._granted and v.chance(0.4, "repeated-permissions"):
            role, earlier = v.choice(self._granted)
            key_range = v.choice((earlier, {**earlier, "range_end": key_range["range_end"]}))
        self._granted = [*self._granted[-30:], (role, key_range)]
        perm = None if v.chance(0.01) else {"permType": v.enum(3), **key_range}
        return self._by_admin(rpcs.AUTH_ROLE_GRANT_PERMISSION, name=role, perm=perm)

    def _revoke_permission(self) -> Request:
        v = self._values
        role, key_range = v.choice([*self._granted, (v.role(), v.key_range())])
        return self._by_admin(rpcs.AUTH_ROLE_REVOKE_PERMISSION, role=role, **key_range)

    # Alarms, members and downgrades

    def _cluster_types(self) -> dict[Callable[[], Request], float]:
        types = {
            "alarms": (self._alarm, 1.2),
            "members": (self._change_members, 1.2),
            "downgrades": (self._downgrade, 0.3),
        }
        return dict(each for name, each in types.items() if name not in self._values.without)

    def _alarm(self) -> Request:
        v = self._values
        member_id = v.choice((*self._view.member_ids, 0, 7, 2**64 - 1))
        fields = {"action": v.enum(3), "memberID": member_id, "alarm": v.enum(3)}
        return self._by_anyone(rpcs.MAINTENANCE_ALARM, fields, root_share=0.7)

    def _change_members(self) -> Request:
        v = self._values
        urls = v.sample(self._view.learner_urls, v.choice((1, 1, 1, 2)))
        if v.chance(0.1):
            urls = v.choice(([], urls * 2, [v.choice(INVALID_URLS)]))
        member_id = self._view.learner_id if v.chance(0.9) else v.choice((0, 7))
        rpc, fields = v.choice(
            (
                (rpcs.CLUSTER_MEMBER_ADD, {"peerURLs": urls, "isLearner": True}),
                (rpcs.CLUSTER_MEMBER_ADD, {"peerURLs": urls, "isLearner": True}),
                (rpcs.CLUSTER_MEMBER_UPDATE, {"ID": member_id, "peerURLs": urls}),
                (rpcs.CLUSTER_MEMBER_PROMOTE, {"ID": member_id}),
                (rpcs.CLUSTER_MEMBER_REMOVE, {"ID": member_id}),
            )
        )
        return self._by_admin(rpc, **fields)

    def _downgrade(self) -> Request:
        v = self._values
        version = v.choice(_VERSIONS[:3] if v.chance(0.7) else _VERSIONS)
        return self._by_admin(rpcs.MAINTENANCE_DOWNGRADE, action=v.enum(3), version=version)
