"""Permission checks for requests.

The rules are those of etcd 3.7. A write is checked when its log entry is applied. As a result,
every member reaches the same decision, and a permission revoked in the meantime no longer counts.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final, Protocol

from ...protos import errors as refusals
from ...protos import etcdserverpb as pb
from ...protos.errors import Refused
from ..mvcc.slices import Pacer, Work
from .names import decode_name
from .store import AuthStore
from .user import ROOT_NAME, User

_UNRESTRICTED: Final = (
    "authenticate",
    "lease_grant",
    "lease_checkpoint",
    "cluster_version_set",
    "cluster_member_attr_set",
    "downgrade_info_set",
    "compaction",
)
"""Entries that need no permission when they are applied: logins, and internal requests that etcd
proposes without a user. A client's compaction is checked before it is proposed.
"""


class LeaseKeys(Protocol):
    """The part of the lessor that permission checks use."""

    def keys_of(self, lease_id: int, /) -> Collection[bytes]:
        """Return the keys attached to a lease. A missing lease has none."""
        ...

    def range_of(self, lease_id: int, /) -> tuple[bytes, bytes]:
        """Return a range that covers all keys of a non-empty lease, and possibly other keys."""
        ...


class Authorizer:
    """Permission checks against the auth store. They all pass while authentication is disabled."""

    def __init__(
        self, store: AuthStore, leases: LeaseKeys, *, is_legacy: Callable[[], bool] = lambda: False
    ) -> None:
        self._store = store
        self._is_legacy = is_legacy
        self._leases = leases
        self._rules: Mapping[str, Callable[[User, Any], None]] = {
            **dict.fromkeys(_UNRESTRICTED, _allow),
            **dict.fromkeys(store.changes, self._require_root),
            "put": self._check_put,
            "delete_range": self._check_delete,
            "lease_revoke": lambda user, request: self.check_lease_writes(user, request.ID),
            "alarm": self._check_alarm,
        }

    def check_entry(self, name: str, entry: pb.InternalRaftRequest, request: Any) -> Work[None]:
        """Raise ``Refused`` unless an entry's user may run ``request``, which is field ``name``."""
        user = User(decode_name(entry.header.username), entry.header.auth_revision)
        if name == "txn":
            yield from self.check_txn(user, request)
        else:
            self._rules[name](user, request)

    def check_root(self, user: User) -> None:
        """Raise ``Refused`` unless a user has the root role."""
        if not self._store.is_enabled:
            return
        self.check_known(user)
        self._store.user(user.name)
        if not self.is_root(user):
            raise Refused(refusals.PERMISSION_DENIED)

    def check_known(self, user: User) -> None:
        """Raise ``Refused`` for a caller without a token."""
        if self._store.is_enabled and not user.name:
            raise Refused(refusals.USER_EMPTY)

    def is_root(self, user: User) -> bool:
        """Return whether a user has the root role."""
        return self._store.has_role(user.name, ROOT_NAME)

    def check_read(self, user: User, key: bytes, range_end: bytes = b"") -> None:
        """Raise ``Refused`` unless a user may read all keys of a range."""
        self._check_keys(user, key, range_end, write=False)

    def check_write(self, user: User, key: bytes, range_end: bytes = b"") -> None:
        """Raise ``Refused`` unless a user may write all keys of a range."""
        self._check_keys(user, key, range_end, write=True)

    def _check_keys(self, user: User, key: bytes, range_end: bytes, *, write: bool) -> None:
        if not self._store.is_enabled:
            return
        self._check_authenticated(user)
        if not self._store.may(user.name, key, range_end, write=write):
            raise Refused(refusals.PERMISSION_DENIED)

    def _check_authenticated(self, user: User) -> None:
        if not user.revision:
            raise Refused(refusals.USER_EMPTY)
        self.check_current(user)

    def check_current(self, user: User) -> None:
        """Raise ``Refused`` if users or roles have changed since the user was authenticated."""
        if self._store.is_enabled and 0 < user.revision < self._store.revision:
            raise Refused(refusals.AUTH_OLD_REVISION)

    def check_lease_writes(self, user: User, lease_id: int) -> None:
        """Raise ``Refused`` unless a user may write all keys of a lease, as revocation requires."""
        self._check_lease(user, lease_id, write=True)

    def check_lease_reads(self, user: User, lease_id: int) -> None:
        """Raise ``Refused`` unless a user may read all keys of a lease."""
        self._check_lease(user, lease_id, write=False)

    def _check_lease(self, user: User, lease_id: int, *, write: bool) -> None:
        keys = self._leases.keys_of(lease_id)
        if keys:
            self._check_all(user, keys, self._leases.range_of(lease_id), write=write)

    def check_reads(self, user: User, keys: Sequence[bytes]) -> None:
        """Raise ``Refused`` unless a user may read all ``keys``, which must be sorted."""
        if keys:
            self._check_all(user, keys, (keys[0], keys[-1] + b"\0"), write=False)

    def _check_all(
        self, user: User, keys: Collection[bytes], span: tuple[bytes, bytes], *, write: bool
    ) -> None:
        """Check many keys. Their span is tried first, because one permission usually covers it."""
        if not self._store.is_enabled or self.is_root(user):
            return
        self._check_authenticated(user)
        may = self._store.may
        if not may(user.name, *span, write=write) and not all(
            may(user.name, key, b"", write=write) for key in keys
        ):
            raise Refused(refusals.PERMISSION_DENIED)

    def _check_put(self, user: User, request: pb.PutRequest) -> None:
        """Check the key, and the other keys of its lease, which expire together with it."""
        self._check_put_key(user, request)
        self.check_lease_writes(user, request.lease)

    def _check_put_key(self, user: User, request: pb.PutRequest) -> None:
        self.check_write(user, request.key)
        if request.prev_kv:
            self.check_read(user, request.key)

    def _check_delete(self, user: User, request: pb.DeleteRangeRequest) -> None:
        self.check_write(user, request.key, request.range_end)
        if request.prev_kv:
            self.check_read(user, request.key, request.range_end)

    def check_txn(self, user: User, request: pb.TxnRequest) -> Work[None]:
        """Raise ``Refused`` unless a user may run every operation in every branch."""
        if not self._store.is_enabled:
            return
        leases: set[int] = set()
        pacer = Pacer()
        pending = [request]  # no recursion: etcd commits transactions of any depth
        while pending:
            txn = pending.pop()
            for compare in txn.compare:
                self.check_read(user, compare.key, compare.range_end)
            for op in (*txn.success, *txn.failure):
                kind = op.WhichOneof("request")
                if kind == "request_range":
                    self.check_read(user, op.request_range.key, op.request_range.range_end)
                elif kind == "request_put":
                    self._check_put_key(user, op.request_put)
                    leases.add(op.request_put.lease)
                elif kind == "request_delete_range":
                    self._check_delete(user, op.request_delete_range)
                elif kind == "request_txn":
                    pending.append(op.request_txn)
            if pacer.is_due(len(txn.compare) + len(txn.success) + len(txn.failure)):
                yield
        for lease_id in leases:
            self.check_lease_writes(user, lease_id)
            if pacer.is_due(len(self._leases.keys_of(lease_id))):
                yield

    def _check_alarm(self, user: User, request: pb.AlarmRequest) -> None:
        """Allow every alarm entry, because etcd raises NOSPACE as the user who hit the quota.

        Under the legacy rules, only root and the members themselves may change alarms.
        """
        if self._is_legacy() and request.action != pb.AlarmRequest.GET and user.name:
            self.check_root(user)

    def _require_root(self, user: User, request: Any) -> None:
        self.check_root(user)


def _allow(user: User, request: Any) -> None:
    """Accept a request that needs no permission."""
