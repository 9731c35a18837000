"""Every operation, with both clients on both servers."""

from typing import Any

import pytest

from etcd_pinwheel import (
    Alarm,
    Compacted,
    DowngradeInfo,
    FutureRevision,
    InvalidArgument,
    KeyNotFound,
    LeaseNotFound,
    PutResult,
    RangeResult,
    Refused,
    RequestTooLarge,
    Txn,
    TxnResult,
    create_revision,
    delete,
    get,
    lease,
    mod_revision,
    put,
    value,
    version,
)
from tests.support.real_etcds import CURRENT, since
from tests.support.waiting import eventually

pytestmark = pytest.mark.process


def test_put_then_get(etcd: Any) -> None:
    put_ = etcd.put("k", "v")
    kv = etcd.get("k")
    assert (kv.key, kv.value, kv.version, kv.lease) == (b"k", b"v", 1, 0)
    assert kv.create_revision == kv.mod_revision == put_.revision == put_.header.revision
    assert put_.prev_kv is None


def test_get_of_a_missing_key_is_none(etcd: Any) -> None:
    assert etcd.get("missing") is None


def test_a_watch_continues_from_the_revision_of_a_read(etcd: Any) -> None:
    etcd.put("k", "v")
    last = etcd.put("others", "v").revision
    assert etcd.get("k").revision == last
    assert {kv.revision for kv in etcd.range("", prefix=True)} == {last}


def test_values_are_bytes_and_stay_unchanged(etcd: Any) -> None:
    key, content = bytes(range(256)), b"\x00\xff" * 100
    etcd.put(key, content)
    assert etcd.get(key).value == content
    assert etcd.get(bytearray(key)).key == key


def test_put_returns_the_previous_value_if_requested(etcd: Any) -> None:
    etcd.put("k", "old")
    assert etcd.put("k", "new", prev_kv=True).prev_kv.value == b"old"


def test_put_keeps_the_value_if_requested(etcd: Any) -> None:
    etcd.put("k", "v")
    etcd.put("k", ignore_value=True)
    assert (etcd.get("k").value, etcd.get("k").version) == (b"v", 2)
    with pytest.raises(KeyNotFound):
        etcd.put("missing", ignore_value=True)
    with pytest.raises(KeyNotFound):
        etcd.put("missing", "v", ignore_lease=True)


def test_put_with_an_unknown_lease_is_rejected(etcd: Any) -> None:
    with pytest.raises(LeaseNotFound) as caught:
        etcd.put("k", "v", lease=0x7777)
    error = caught.value
    assert error.text == "etcdserver: requested lease not found"
    assert error.code == 5
    assert error.attempts == 1
    assert error.endpoint is not None
    assert error.rpc == "/etcdserverpb.KV/Put"
    assert 0 < error.elapsed_seconds < 5
    assert error.__cause__ is not None


def test_get_at_a_revision(etcd: Any) -> None:
    first = etcd.put("k", "1").revision
    etcd.put("k", "2")
    assert etcd.get("k", revision=first).value == b"1"
    assert etcd.get("k", serializable=True).value == b"2"
    with pytest.raises(FutureRevision):
        etcd.get("k", revision=first + 1_000_000)


@pytest.fixture
def abc(etcd: Any) -> list[bytes]:
    """The keys a1, a2 and b1, with values in the opposite order."""
    keys = [b"a1", b"a2", b"b1"]
    for at, key in enumerate(keys):
        etcd.put(key, str(9 - at))
    return keys


def test_ranges(etcd: Any, abc: list[bytes]) -> None:
    def keys(result: RangeResult) -> list[bytes]:
        return [kv.key for kv in result]

    assert keys(etcd.range("a1")) == [b"a1"]
    assert keys(etcd.range("a1", "b")) == [b"a1", b"a2"]
    assert keys(etcd.range("a", prefix=True)) == [b"a1", b"a2"]
    assert keys(etcd.get_prefix("a")) == [b"a1", b"a2"]
    assert keys(etcd.range("a2", from_key=True)) == [b"a2", b"b1"]
    assert keys(etcd.get_prefix("")) == abc
    assert keys(etcd.get_prefix("c")) == []


def test_a_range_result_is_a_collection(etcd: Any, abc: list[bytes]) -> None:
    found = etcd.get_prefix("")
    assert len(found) == found.count == 3
    assert found[0].key == b"a1"
    assert [kv.key for kv in found[1:]] == abc[1:]
    assert found
    assert not etcd.get_prefix("c")
    assert found[1] in found


def test_limit_and_order(etcd: Any, abc: list[bytes]) -> None:
    two = etcd.get_prefix("", limit=2)
    assert (len(two), two.count, two.more) == (2, 3, True)
    by_value = etcd.get_prefix("", sort_by="value")
    assert [kv.key for kv in by_value] == abc[::-1]
    last = etcd.range("", prefix=True, order="descend", limit=1)
    assert last[0].key == b"b1"
    newest = etcd.get_prefix("", sort_by="mod_revision", order="descend")
    assert newest[0].key == b"b1"


@pytest.mark.parametrize("server_kind", ["etcd"], indirect=True)
def test_keys_only_omits_leases_since_3_7(etcd: Any) -> None:
    lease = etcd.leases.grant(60).id
    etcd.put("k", "v", lease=lease)
    assert etcd.get("k").lease == lease
    expected = 0 if CURRENT.is_since("3.7") else lease
    assert etcd.range("k", keys_only=True)[0].lease == expected


def test_keys_only_and_count(etcd: Any, abc: list[bytes]) -> None:
    assert all(kv.value == b"" for kv in etcd.get_prefix("", keys_only=True))
    assert etcd.count("", prefix=True) == 3
    assert etcd.count("a1") == 1
    assert etcd.count("missing") == 0


def test_revision_bounds(etcd: Any, abc: list[bytes]) -> None:
    middle = etcd.get("a2").mod_revision
    etcd.put("a1", "again")
    changed = etcd.range("", prefix=True, min_mod_revision=middle + 1)
    assert {kv.key for kv in changed} == {b"b1", b"a1"}
    made = etcd.range("", prefix=True, max_create_revision=middle)
    assert {kv.key for kv in made} == {b"a1", b"a2"}


def test_delete(etcd: Any, abc: list[bytes]) -> None:
    gone = etcd.delete("a1", prev_kv=True)
    assert gone
    assert (gone.deleted, gone.prev_kvs[0].value) == (1, b"9")
    assert not etcd.delete("a1")
    assert etcd.delete_prefix("a").deleted == 1
    assert etcd.delete("a", "z").deleted == 1
    assert etcd.count("", prefix=True) == 0


def test_pages_share_one_revision(etcd: Any) -> None:
    for number in range(7):
        etcd.put(f"p/{number}", "old")
    seen = []
    for page in etcd.pages("p/", prefix=True, page_size=3):
        seen.append([kv.key for kv in page])
        assert all(kv.value == b"old" for kv in page)
        etcd.put("p/6", "new")
        etcd.put("p/7", "new")
    assert seen == [
        [b"p/0", b"p/1", b"p/2"],
        [b"p/3", b"p/4", b"p/5"],
        [b"p/6"],
    ]


def test_pages_of_an_empty_range_are_one_empty_page(etcd: Any) -> None:
    assert [len(page) for page in etcd.pages("nothing/", prefix=True)] == [0]


def test_pages_raise_when_their_revision_is_compacted(etcd: Any) -> None:
    for number in range(4):
        etcd.put(f"p/{number}", "v")
    pages = etcd.pages("p/", prefix=True, page_size=2)
    next(pages)
    etcd.put("p/0", "newer")
    etcd.compact(etcd.put("p/0", "newest").revision)
    with pytest.raises(Compacted):
        next(pages)


def test_pages_need_a_positive_size(etcd: Any) -> None:
    with pytest.raises(InvalidArgument, match="page_size"):
        next(etcd.pages("p/", prefix=True, page_size=0))


def test_compact(etcd: Any) -> None:
    old = etcd.put("k", "1").revision
    new = etcd.put("k", "2").revision
    assert etcd.compact(new, physical=True).revision >= new
    with pytest.raises(Compacted) as caught:
        etcd.get("k", revision=old)
    assert caught.value.text == "etcdserver: mvcc: required revision has been compacted"
    with pytest.raises(Compacted):
        etcd.compact(old)


def test_txn_takes_one_branch(etcd: Any) -> None:
    create = etcd.txn().when(version("k") == 0).then(put("k", "v")).otherwise(get("k"))
    made = create.commit()
    assert made.succeeded
    assert isinstance(made.responses[0], PutResult)
    found = create.commit()
    assert not found
    assert found.responses[0][0].value == b"v"


def test_txn_compares_all_five_targets(etcd: Any) -> None:
    etcd.put("k", "v")
    kv = etcd.get("k")
    holds = etcd.txn().when(
        value("k") == "v",
        value("k") != b"w",
        version("k") < 2,
        version("k") > 0,
        create_revision("k") == kv.create_revision,
        mod_revision("k") == kv.mod_revision,
        lease("k") == 0,
    )
    assert holds.commit().succeeded
    assert not holds.when(value("k") == "other").commit().succeeded


def test_txn_compares_ranges(etcd: Any) -> None:
    etcd.put("r/1", "x")
    etcd.put("r/2", "x")
    result = etcd.txn().when(value("r/", prefix=True) == "x").commit()
    assert (result.succeeded, result.responses) == (True, ())
    etcd.put("r/2", "y")
    assert not etcd.txn().when(value("r/", prefix=True) == "x").commit().succeeded


def test_txns_nest(etcd: Any) -> None:
    etcd.put("k", "v")
    inner = Txn().when(value("k") == "v").then(delete("k", prev_kv=True), put("n", "1"))
    result = etcd.txn().then(inner, get("n")).commit()
    assert isinstance(result.responses[0], TxnResult)
    assert result.responses[0].succeeded
    assert result.responses[0].responses[0].prev_kvs[0].value == b"v"
    assert result.responses[1][0].value == b"1"


def test_txn_that_puts_a_key_twice_is_rejected(etcd: Any) -> None:
    with pytest.raises(Refused) as caught:
        etcd.txn().then(put("k", "1"), put("k", "2")).commit()
    assert caught.value.text == "etcdserver: duplicate key given in txn request"
    assert etcd.get("k") is None


def test_members(etcd: Any) -> None:
    (member,) = etcd.members.list()
    assert member.name == "default"
    assert not member.learner
    assert member.client_urls
    assert etcd.members.list(serializable=True) == (member,)


def test_status(etcd: Any, server: Any) -> None:
    status = etcd.maintenance.status(server.endpoint)
    assert status.leader == status.header.member_id
    assert status.db_size_bytes >= status.db_size_in_use_bytes > 0
    assert status.errors == ()
    assert not status.learner
    assert etcd.maintenance.status().version == status.version
    with pytest.raises(InvalidArgument, match="not among"):
        etcd.maintenance.status("127.0.0.1:1")


def await_storage_version(maintenance: Any, expected: str) -> None:
    """It follows the cluster version with a delay. A new etcd briefly reports 3.5.0."""
    eventually(lambda: maintenance.status().storage_version == expected)


@since("3.7")
def test_a_downgrade_is_validated(own_server: Any, connect: Any) -> None:
    maintenance = connect([own_server.endpoint]).maintenance
    await_storage_version(maintenance, "3.7.0")
    for target in ("3.6", "3.6.0"):
        assert maintenance.validate_downgrade(target) == "3.7"
    with pytest.raises(Refused, match="invalid downgrade target version"):
        maintenance.validate_downgrade("3.5")
    with pytest.raises(Refused, match="wrong downgrade target version format"):
        maintenance.enable_downgrade("the last one")
    status = maintenance.status(own_server.endpoint)
    assert status.downgrade == DowngradeInfo(enabled=False, target_version="")
    assert status.db_size_quota_bytes == 2 << 30


@since("3.7")
def test_a_downgrade_is_enabled_and_canceled(own_server: Any, connect: Any) -> None:
    """The leader lowers the cluster version on a timer, so wait for that instead of racing it."""
    maintenance = connect([own_server.endpoint]).maintenance
    await_storage_version(maintenance, "3.7.0")
    assert maintenance.enable_downgrade("3.6") in ("3.7", "3.6")
    assert maintenance.status().downgrade == DowngradeInfo(True, "3.6.0")
    await_storage_version(maintenance, "3.6.0")
    with pytest.raises(Refused, match="cluster has a downgrade job in progress"):
        maintenance.enable_downgrade("3.5")
    assert maintenance.cancel_downgrade() in ("3.6", "3.7")
    assert not maintenance.status(own_server.endpoint).downgrade.enabled


def test_hashes(etcd: Any, server: Any) -> None:
    etcd.put("k", "v")
    first = etcd.maintenance.hash_kv()
    assert etcd.maintenance.hash_kv(server.endpoint).hash == first.hash
    etcd.put("k", "w")
    assert etcd.maintenance.hash_kv().hash != first.hash
    assert etcd.maintenance.hash_kv(revision=first.header.revision).hash == first.hash
    assert etcd.maintenance.hash().hash > 0


def test_defragment(etcd: Any, server: Any) -> None:
    etcd.put("k", "v")
    etcd.maintenance.defragment(server.endpoint)
    assert etcd.get("k").value == b"v"


def test_alarms(etcd: Any) -> None:
    assert etcd.maintenance.alarms() == ()
    assert etcd.maintenance.disarm() == ()


def test_an_empty_key_is_rejected_with_etcds_text(etcd: Any) -> None:
    with pytest.raises(Refused, match="etcdserver: key is not provided"):
        etcd.get("")


def test_a_request_that_is_too_large_is_rejected(etcd: Any) -> None:
    with pytest.raises(RequestTooLarge):
        etcd.put("k", b"x" * 3_000_000)
    with pytest.raises(RequestTooLarge):
        etcd.put("k", b"x" * 1_700_000)
    assert etcd.get("k") is None


TLS = {"url": "https://127.0.0.1:1"}


@pytest.mark.parametrize(
    ("call", "problem"),
    [
        (lambda etcd: etcd.get(5), "^key must be str or bytes"),
        (lambda etcd: etcd.get("\ud800"), "^key must be bytes or a str"),
        (lambda etcd: etcd.put("k", None), "^value must be str or bytes"),
        (lambda etcd: etcd.put("k", "\ud800"), "^value must be bytes or a str"),
        (lambda etcd: etcd.get("k", revision=2**70), "^revision must be a 64-bit"),
        (lambda etcd: etcd.get("k", revision="seven"), "^revision must be a 64-bit"),
        (lambda etcd: etcd.get("k", timeout=0), "timeout"),
        (lambda etcd: etcd.get("k", timeout=float("nan")), "timeout"),
        (lambda etcd: etcd.range("k", "l", prefix=True), "one of range_end"),
        (lambda etcd: etcd.range("k", "\ud800"), "^range_end must be bytes or a str"),
        (lambda etcd: etcd.range("k", prefix="no"), "^prefix must be True or False"),
        (lambda etcd: next(etcd.pages(5)), "str or bytes"),
        (lambda etcd: next(etcd.pages("k", revision=2**70)), "^revision must be a 64-bit"),
        (lambda etcd: next(etcd.pages("k", page_size="ten")), "^page_size must be an integer"),
        (lambda etcd: etcd.range("k", sort_by="colour"), "sort_by"),
        (lambda etcd: etcd.range("k", order="up"), "order"),
        (lambda etcd: etcd.put("k", "v", lease="seven"), "lease"),
        (lambda etcd: etcd.put("k", "v", lease=True), "^lease must be .*64-bit"),
        (lambda etcd: etcd.leases.revoke(2**63), "^lease must be .*64-bit"),
        (lambda etcd: etcd.txn().when(True), "condition"),
        (lambda etcd: etcd.txn().then("put"), "operation"),
        (lambda etcd: put("k", prev_kv="no"), "^prev_kv must"),  # type: ignore[arg-type]
        (lambda etcd: get("k", revision=2**70), "^revision must"),
        (lambda etcd: delete("k", prev_kv="no"), "^prev_kv must"),  # type: ignore[arg-type]
        (lambda etcd: value("k") == "\ud800", "^value must be bytes or a str"),
        (lambda etcd: version("\ud800"), "^key must be bytes or a str"),
        (lambda etcd: version("k", from_key="no"), "^from_key must be True or False"),
        (lambda etcd: etcd.maintenance.status(1), "valid string.* got 1$"),
        (lambda etcd: etcd.maintenance.status("\ud800"), "valid string"),
        (lambda etcd: etcd.maintenance.defragment(None), "valid string.* got None$"),
        (lambda etcd: etcd.maintenance.move_leader(1, endpoint=1), "valid string"),
        (lambda etcd: etcd.maintenance.validate_downgrade(3.6), "^version must be .* got 3.6$"),
        (lambda etcd: etcd.maintenance.enable_downgrade(""), "^version must be .* such as '3.6'"),
        (lambda etcd: etcd.maintenance.disarm(1), "^alarm must be .* got 1$"),
        (lambda etcd: etcd.maintenance.disarm(Alarm(1, "none")), "AlarmType"),  # type: ignore[arg-type]
        (lambda etcd: etcd.set_endpoints("\ud800"), r"^endpoints\[0\]: must be a valid string"),
        (lambda etcd: etcd.set_endpoints("unix:///\udcff"), r"^endpoints\[0\]: "),
        (lambda etcd: etcd.set_endpoints({**TLS, "ca": "\ud800"}), r"ca: must be a path"),
        (lambda etcd: etcd.set_endpoints({**TLS, "ca": 1}), r"ca: must be a path"),
        (
            lambda etcd: etcd.set_endpoints({**TLS, "server_name": "\ud800"}),
            r"^endpoints\[0\]\.server_name: must be a valid string",
        ),
    ],
)
def test_invalid_arguments_raise_before_anything_is_sent(
    etcd: Any, call: Any, problem: str
) -> None:
    with pytest.raises(InvalidArgument, match=f"(?i){problem}"):
        call(etcd)
    assert all(view.calls == 0 for view in etcd.endpoints.values())


@pytest.mark.parametrize(
    ("call", "problem"),
    [
        (lambda etcd: etcd.leases.keep_alive_once(2**70), "^lease must be .*64-bit"),
        (lambda etcd: etcd.leases.keep_alive_once(-(2**63) - 1), "^lease must be .*64-bit"),
        (lambda etcd: etcd.leases.keep_alive_once(True), "^lease must be .*64-bit"),
        (lambda etcd: etcd.leases.keep_alive_once(LeaseWith("seven")), "^lease must be .*64-bit"),
        (lambda etcd: etcd.leases.keep_alive_once(7, timeout="x"), "^timeout must be a positive"),
        (lambda etcd: etcd.election("\ud800"), "^name must be bytes or a str"),
        (
            lambda etcd: etcd.election("e").campaign("\ud800", ttl=5),
            "^value must be bytes or a str",
        ),
        (
            lambda etcd: etcd.election("e").campaign("v", ttl=5, timeout="x"),
            "^timeout .* non-negative",
        ),
        (lambda etcd: etcd.lock("\ud800", ttl=5), "^name must be bytes or a str"),
        (lambda etcd: etcd.lock(5, ttl=5), "^name must be str or bytes"),
        (lambda etcd: etcd.lock("l", ttl=5, timeout=-1), "^timeout .* non-negative"),
        (lambda etcd: etcd.lock("l", ttl=5, timeout=float("nan")), "^timeout .* non-negative"),
        (lambda etcd: etcd.maintenance.snapshot("\ud800"), "^path must be "),
        (lambda etcd: etcd.maintenance.snapshot("a\0b"), "^path must be "),
        (lambda etcd: etcd.maintenance.snapshot(""), "^path must be "),
        (lambda etcd: etcd.maintenance.snapshot(None), "^path must be "),
        (lambda etcd: next(etcd.maintenance.snapshot_chunks(endpoint=1)), "valid string"),
        (
            lambda etcd: next(etcd.maintenance.snapshot_chunks(timeout="x")),
            "^timeout must be a positive",
        ),
    ],
)
def test_streams_and_recipes_validate_arguments_before_sending(
    etcd: Any, call: Any, problem: str
) -> None:
    with pytest.raises(InvalidArgument, match=problem):
        call(etcd)
    assert all(view.calls == view.streams == 0 for view in etcd.endpoints.values())


class LeaseWith:
    """A lease-like object with an invalid ID."""

    def __init__(self, id_: object) -> None:
        self.id = id_


@pytest.mark.parametrize("retry", ["safe", "exactly_once"])
def test_a_key_with_a_ttl_gets_its_own_lease(etcd: Any, retry: str) -> None:
    etcd.put("k", "old", ttl=60, retry=retry)
    assert etcd.put("k", "new", ttl=90, prev_kv=True, retry=retry).prev_kv.value == b"old"
    found = etcd.leases.time_to_live(etcd.get("k").lease, keys=True)
    assert (found.granted_ttl, found.keys) == (90, (b"k",))
    etcd.put("k", "for good")
    assert etcd.get("k").lease == 0


def test_a_key_with_a_ttl_expires(etcd: Any) -> None:
    with etcd.watch("k", filters=["noput"]) as deletions:
        etcd.put("k", "v", ttl=1)
        assert deletions.next_event(30).key == b"k"


def test_a_rejected_put_with_a_ttl_leaves_no_lease(etcd: Any) -> None:
    before = set(etcd.leases.list())
    with pytest.raises(KeyNotFound):
        etcd.put("missing", ttl=3600, ignore_value=True)
    assert set(etcd.leases.list()) <= before


@pytest.mark.parametrize(
    "wrong", [{"ttl": 0}, {"ttl": 1.5}, {"ttl": 5, "lease": 7}, {"ttl": 5, "ignore_lease": True}]
)
def test_an_invalid_ttl_is_rejected(etcd: Any, wrong: Any) -> None:
    with pytest.raises(InvalidArgument, match="ttl"):
        etcd.put("k", "v", **wrong)
