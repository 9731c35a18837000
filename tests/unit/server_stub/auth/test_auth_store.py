"""The effect of unusual auth entries, under etcd's rules and under the legacy rules."""

import bcrypt
import pytest

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos.authpb import Permission
from etcd_pinwheel.protos.errors import NO_PASSWORD_USER, Refused
from etcd_pinwheel.server_stub.apply.requests import parse_request
from etcd_pinwheel.server_stub.auth.names import decode_name, raw_type
from etcd_pinwheel.server_stub.auth.store import AuthStore
from etcd_pinwheel.server_stub.auth.user import User
from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.storage.backend import MAX_KEY_BYTES
from tests.support.server_stub.memory_backend import MemoryBackend

READ, WRITE, READWRITE = Permission.READ, Permission.WRITE, Permission.READWRITE
both_modes = pytest.mark.parametrize("is_legacy", [False, True], ids=["current", "legacy"])


class Log:
    """A store in which the user ``ann`` has the role ``r``, fed with serialized entries."""

    def __init__(self, *, is_legacy=False):
        self.is_legacy, self.version, self.backend = is_legacy, "3.7.0", MemoryBackend()
        self.store = AuthStore(
            self.backend, is_legacy=lambda: self.is_legacy, cluster_version=lambda: self.version
        )
        self.apply("user_add", name=b"ann")
        self.apply("role_add", name=b"r")
        self.apply("user_grant_role", user=b"ann", role=b"r")

    def apply(self, kind, **fields):
        """Apply an entry, and return whether it incremented the revision."""
        field, before = f"auth_{kind}", self.store.revision
        entry = parse_request(serialized(**{field: fields}))
        self.rejection = None
        try:
            self.store.changes[field](getattr(entry, field))
        except Refused as error:
            self.rejection = error.refusal
        return self.store.revision == before + 1

    def grant(self, key, end, kind=READ):
        perm = Permission(permType=kind, key=key, range_end=end)
        assert self.apply("role_grant_permission", name=b"r", perm=perm)

    def permissions(self):
        return [(p.key, p.range_end, p.permType) for p in self.store.role("r").keyPermission]


def serialized(**fields):
    return raw_type(pb.InternalRaftRequest)(**fields).SerializeToString()


# Names


@pytest.mark.parametrize(
    "name",
    [b"n" * 512, b"n" * 32_768, b"j\xf6rg", b"\xff", b"\xed\xb3\xb6", b"\xf6" * 600],
    ids=["long", "longest", "latin-1", "marker", "surrogate", "long latin-1"],
)
def test_any_name_can_be_added_reloaded_and_deleted(name):
    log, text = Log(), decode_name(name)
    assert log.apply("user_add", name=name)
    assert log.apply("role_add", name=name)
    assert not log.apply("role_add", name=name)
    assert log.apply("user_grant_role", user=name, role=name)
    assert not log.apply("user_grant_role", user=name, role=name)
    assert log.apply("role_grant_permission", name=name, perm={"key": b"k"})
    assert log.apply("user_change_password", name=name, hashedPassword=b"YQ==")
    log.store.reload()
    assert (log.store.user(name).roles, log.store.user(name).password) == ([text], b"a")
    assert log.store.may(text, b"k", b"", write=False)
    assert all(len(key) <= MAX_KEY_BYTES for key, _ in log.backend.range(Bucket.AUTH_USERS, b""))
    assert log.apply("role_revoke_permission", role=name, key=b"k")
    assert log.apply("role_delete", role=name)
    assert log.store.user(name).roles == []
    assert log.apply("user_delete", name=name)
    log.store.reload()
    assert (log.store.user_names, log.store.role_names) == (["ann"], ["r"])


def test_a_name_cannot_collide_with_the_key_of_a_long_one():
    log = Log()
    log.apply("role_add", name=b"n" * 600)
    key, _ = log.backend.range(Bucket.AUTH_ROLES, b"")[-1]
    assert log.apply("role_add", name=key)
    log.store.reload()
    assert log.store.role_names == ["n" * 600, "r", decode_name(key)]


def test_roles_are_sorted_by_their_bytes():
    log, names = Log(), [b"r", b"\x80", "é".encode(), "\ue000".encode(), b"\xf6"]
    for name in reversed(names):
        log.apply("role_add", name=name)
        log.apply("user_grant_role", user=b"ann", role=name)
    assert log.store.user("ann").roles == log.store.role_names == [*map(decode_name, names)]


@pytest.mark.parametrize(("is_legacy", "limit"), [(False, 32_768), (True, 511)])
@pytest.mark.parametrize("kind", ["user_add", "role_add"])
def test_the_limit_of_names(kind, is_legacy, limit):
    log = Log(is_legacy=is_legacy)
    assert log.apply(kind, name=b"n" * limit)
    assert not log.apply(kind, name=b"n" * (limit + 1))
    assert f"longer than {limit} bytes" in log.rejection.text


def test_legacy_records_are_stored_under_their_names():
    log = Log(is_legacy=True)
    log.apply("user_add", name=b"n" * 511)
    assert log.backend.get(Bucket.AUTH_USERS, b"n" * 511) is not None
    assert log.backend.get(Bucket.AUTH_USERS, b"ann") == b"\n\3ann\x1a\1r\x22\0"


def test_a_user_whose_name_is_not_utf_8_logs_in_and_signs_entries():
    log = Log()
    for name in (b"root", b"j\xf6rg"):
        log.apply("user_add", name=name)
    log.apply("user_grant_role", user=b"root", role=b"root")
    log.apply("enable")
    login = parse_request(serialized(authenticate={"name": b"j\xf6rg", "simple_token": b"abc"}))
    assert log.store.authenticate(login.authenticate, 7, 0.0).token == "abc.7"
    user = User(log.store.tokens.user_of("abc.7", 0.0), 3)
    data = user.signed(pb.InternalRaftRequest(put={"key": b"k"})).SerializeToString()
    assert data == serialized(
        header={"username": b"j\xf6rg", "auth_revision": 3}, put={"key": b"k"}
    )
    assert parse_request(data).put == pb.PutRequest(key=b"k")
    log.apply("user_delete", name=b"j\xf6rg")
    assert log.store.tokens.user_of("abc.7", 0.0) is None


def test_a_deeply_nested_transaction_of_a_user_whose_name_is_not_utf_8():
    entry = pb.InternalRaftRequest()
    txn = entry.txn
    for _ in range(60):
        txn = txn.success.add().request_txn
    data = entry.SerializeToString() + serialized(header={"username": b"j\xf6rg"})
    assert parse_request(data).header.username == b"j\xf6rg"
    assert parse_request(data).txn.SerializeToString() == entry.txn.SerializeToString()


def test_a_member_name_that_is_not_utf_8_is_stored_with_replacement_characters():
    published = {"member_ID": 5, "member_attributes": {"name": b"j\xf6rg", "client_urls": [b"u"]}}
    request = parse_request(serialized(cluster_member_attr_set=published)).cluster_member_attr_set
    attributes = request.member_attributes
    assert (request.member_ID, attributes.name, attributes.client_urls) == (5, "j\ufffdrg", ["u"])


# Passwords


@both_modes
@pytest.mark.parametrize(
    "hashed", [b"a", b"YQ", b"YQ=", b"not Base64!", "éé".encode(), b"\xff" * 4]
)
def test_a_hash_that_is_not_base64_is_rejected(hashed, is_legacy):
    log = Log(is_legacy=is_legacy)
    assert not log.apply("user_change_password", name=b"ann", hashedPassword=hashed)
    assert log.rejection is NO_PASSWORD_USER


@pytest.mark.parametrize("hashed", [b"YWJj=", b"YWJj====", b"YQ==YQ==", b"Y==="])
def test_excess_padding_is_rejected(hashed):
    assert not Log().apply("user_change_password", name=b"ann", hashedPassword=hashed)


@both_modes
@pytest.mark.parametrize("hashed", [b"YQ==\n", b"Y\r\nQ=\n=", b"\n"])
def test_line_breaks_in_a_hash_are_skipped(hashed, is_legacy):
    log = Log(is_legacy=is_legacy)
    assert log.apply("user_change_password", name=b"ann", hashedPassword=hashed) != is_legacy


@both_modes
def test_the_hash_of_a_user_without_a_password_is_ignored(is_legacy):
    log = Log(is_legacy=is_legacy)
    assert log.apply("user_add", name=b"cert", options={"no_password": True}, hashedPassword=b"!")
    assert log.apply("user_change_password", name=b"cert", hashedPassword=b"!")
    assert log.apply("user_change_password", name=b"cert", hashedPassword=b"\xff") != is_legacy
    assert log.store.user("cert").password == b""


@both_modes
def test_a_plaintext_password_is_hashed(is_legacy):
    log = Log(is_legacy=is_legacy)
    assert log.apply("user_add", name=b"old", password=b"secret")
    stored = log.store.user("old").password
    assert stored == b"" if is_legacy else bcrypt.checkpw(b"secret", stored)
    assert log.apply("user_add", name=b"long", password=b"p" * 73) == is_legacy


# Permissions


@both_modes
def test_a_permission_of_an_unknown_type_allows_nothing(is_legacy):
    log = Log(is_legacy=is_legacy)
    log.grant(b"a", b"", 7)
    assert not log.store.may("ann", b"a", b"", write=False)
    assert not log.store.may("ann", b"a", b"", write=True)


@both_modes
def test_a_grant_updates_only_the_first_permission_of_its_key(is_legacy):
    log = Log(is_legacy=is_legacy)
    for end, kind in ((b"", READ), (b"b", READWRITE), (b"b", READ), (b"", WRITE)):
        log.grant(b"a", end, kind)
    kept = [] if is_legacy else [(b"a", b"b", READWRITE)]
    assert log.permissions() == [(b"a", b"", WRITE), *kept, (b"a", b"b", READ)]
    assert log.apply("role_revoke_permission", role=b"r", key=b"a", range_end=b"b")
    assert log.permissions() == [(b"a", b"", WRITE)]


GO_ORDERS = {  # from Go 1.26, calling sort.Sort after appending each key
    "fhhfbhgbhbfhgg": "4 7 9 0 3 10 6 12 13 1 2 5 8 11",
    "efaeddfaaaedadeeafda": "2 7 8 9 12 16 19 18 11 13 4 5 0 3 10 14 15 1 6 17",
    "bbahbbbbahbggabahhahggahbabgbbhbbbababhbabhbaggahbbgbbb": (
        "2 8 13 15 18 22 25 34 36 40 44 47 26 43 32 10 29 28 24 31 6 33 7 35 41 37 39 1 14 4 0 5"
        " 49 50 52 53 54 20 11 21 27 45 46 12 51 16 38 17 42 19 23 30 9 3 48"
    ),
}


@both_modes
@pytest.mark.parametrize("keys", GO_ORDERS, ids=len)
def test_the_order_of_permissions_with_equal_keys(keys, is_legacy):
    log = Log(is_legacy=is_legacy)
    for number, key in enumerate(keys):
        log.grant(key.encode(), b"~%d" % number)
    stable = sorted(range(len(keys)), key=keys.__getitem__)
    expected = stable if is_legacy else [*map(int, GO_ORDERS[keys].split())]
    assert [int(end[1:]) for _, end, _ in log.permissions()] == expected


@both_modes
def test_an_inverted_range_is_permitted_only_where_etcds_search_arrives(is_legacy):
    log, keys = Log(is_legacy=is_legacy), [b"b", b"c", b"d", b"e", b"f"]
    for key in keys:
        log.grant(key, key + b"~")
    permitted = [key for key in keys if log.store.may("ann", key, b"a", write=False)]
    assert permitted == (keys if is_legacy else [b"b", b"c"])
    assert all(log.store.may("ann", key, key, write=False) for key in keys)
    assert not log.store.may("ann", b"g", b"g", write=False)


def test_the_result_for_an_inverted_range_follows_the_cluster_version():
    log = Log()
    for key, end in ((b"a", b"j"), (b"a", b"c"), (b"g", b"j")):
        log.grant(key, end)
    for log.version, expected in {"": False, "3.6.0": False, "3.7.0": True, "3.10.0": True}.items():
        assert log.store.may("ann", b"g", b"a", write=False) == expected


@both_modes
def test_a_stored_permission_without_a_key_allows_nothing(is_legacy):
    """Early etcd releases accepted it, and sort the empty key after all others."""
    log = Log(is_legacy=is_legacy)
    role = log.store.role("r")
    role.keyPermission.add(range_end=b"\0")
    log.backend.put(Bucket.AUTH_ROLES, b"r", role.SerializeToString())
    log.store.reload()
    assert log.store.may("ann", b"k", b"", write=False) == is_legacy
