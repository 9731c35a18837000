"""Unusual auth entries have the same effect on a bundled member as on each etcd release."""

import random
from contextlib import ExitStack

import grpc
import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.authpb import Permission
from etcd_pinwheel.server_stub.auth.names import raw_type
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.mixed_clusters import (
    QUICK,
    ROOT,
    SECONDS,
    STEADY,
    assert_alike,
    client_of,
    cluster_version,
    enable_auth,
)
from tests.support.real_etcds import release
from tests.support.waiting import eventually, wait_for_output

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]

SEED = 7
LONG, LATIN_1 = b"n" * 32_768, b"j\xf6rg"
UNDECIDED = ("not_decided", "3.0.0")
SNAPSHOTS = ("--snapshot-count=5", "--snapshot-catchup-entries=1")


@pytest.fixture
def connect():
    """A function that returns a caller for a member. Auth messages have bytes for strings."""

    def raw(message_type):
        return raw_type(message_type) if message_type.__name__.startswith("Auth") else message_type

    def connect(member):
        channel = stack.enter_context(grpc.insecure_channel(member.endpoint))

        def call(rpc, token=b"", **fields):
            """Return the response without its header, or the text of the error."""
            request = raw(rpc.request)(**fields).SerializeToString()
            metadata = (("token", token.decode()),) if token else ()
            try:
                data = channel.unary_unary(rpc.path)(request, SECONDS, metadata)
            except grpc.RpcError as error:
                return error.details()
            response = raw(rpc.reply).FromString(data)
            response.ClearField("header")
            return response

        return call

    with ExitStack() as stack:
        yield connect


def change(call, rpc, **fields):
    response = call(rpc, **fields)
    assert not isinstance(response, str), response


def add_user_with_role(call, name):
    change(call, rpcs.AUTH_USER_ADD, name=name, password=b"pw")
    change(call, rpcs.AUTH_ROLE_ADD, name=name)
    change(call, rpcs.AUTH_USER_GRANT_ROLE, user=name, role=name)
    perm = Permission(permType=Permission.READWRITE, key=b"k")
    change(call, rpcs.AUTH_ROLE_GRANT_PERMISSION, name=name, perm=perm)


def auth_state(call):
    users, roles = call(rpcs.AUTH_USER_LIST).users, call(rpcs.AUTH_ROLE_LIST).roles
    return (
        call(rpcs.AUTH_AUTH_STATUS).authRevision,
        [(name, call(rpcs.AUTH_USER_GET, name=name)) for name in users],
        [(name, call(rpcs.AUTH_ROLE_GET, role=name)) for name in roles],
    )


def test_names_passwords_and_permissions(etcd, connect):
    print("seed", SEED)
    chance = random.Random(SEED)
    with LocalCluster(*STEADY, "--bcrypt-cost=4", binaries=[etcd, None]) as cluster:
        eventually(lambda: cluster_version(cluster[1]) not in UNDECIDED, SECONDS)
        theirs, bundled = map(connect, cluster)
        names = [b"ann", LONG, *([] if cluster_version(cluster[1]) == "3.7.0" else [LATIN_1])]
        for name in names:
            add_user_with_role(theirs, name)
        add_user_with_role(bundled, b"m" * 600)
        for hashed in (b"YQ==\n", b"Y\rQ==", b"YWJj=", b"YWJj====", b"YQ", b"YR==", b"\xff"):
            theirs(rpcs.AUTH_USER_CHANGE_PASSWORD, name=b"m" * 600, hashedPassword=hashed)
        for _ in range(55):
            key = bytes([chance.choice(b"bdfhjlnp")])
            end = chance.choice([b"", key + b"~", bytes([key[0] + 1]), bytes([key[0] + 3])])
            perm = Permission(permType=chance.randrange(3), key=key, range_end=end)
            call = chance.choice([theirs, theirs, bundled])
            change(call, rpcs.AUTH_ROLE_GRANT_PERMISSION, name=b"ann", perm=perm)
        assert auth_state(bundled) == auth_state(theirs)

        enable_auth(cluster[0])
        for name in names:
            for login, writer in ((theirs, bundled), (bundled, theirs)):
                token = login(rpcs.AUTH_AUTHENTICATE, name=name, password=b"pw").token
                # etcd rejects a token until it has applied the login. This read makes it catch up.
                writer(rpcs.KV_RANGE, key=b"k")
                change(writer, rpcs.KV_PUT, token=token, key=b"k")
        token = theirs(rpcs.AUTH_AUTHENTICATE, name=b"ann", password=b"pw").token
        for key in (bytes([each]) for each in b"bdefhjlmnp"):
            for end in (b"a", b"e", b"j", key):
                read = {"key": key, "range_end": end}
                ops = [{"request_put": {"key": b"k"}}, {"request_delete_range": read}]
                theirs(rpcs.KV_TXN, token, success=ops)
                assert bundled(rpcs.KV_RANGE, token, **read) == theirs(rpcs.KV_RANGE, token, **read)
        assert_alike(cluster, **ROOT)


def test_names_travel_in_snapshots_in_both_directions(connect):
    etcd = release("3.6").etcd
    with LocalCluster(*QUICK, *SNAPSHOTS, "--bcrypt-cost=4", binaries=[etcd]) as cluster:
        first = connect(cluster[0])
        for name in (LONG, LATIN_1, b"n" * 511 + b"a", b"o", b"\xff\0"):
            add_user_with_role(first, name)
        expected = auth_state(first)
        for binary in (None, etcd):
            old, new = cluster[0], cluster.add_member(binary=binary)
            assert auth_state(connect(new)) == expected
            cluster.remove(old)
            with client_of(cluster.wait_for_leader()) as client:
                for _ in range(15):
                    client.put("k")
        wait_for_output(cluster[0], "applied snapshot")


def test_a_snapshot_before_any_auth_change_has_the_first_auth_revision(newest, connect):
    with LocalCluster(*QUICK, *SNAPSHOTS, binaries=[None]) as cluster:
        with client_of(cluster[0]) as client:
            for _ in range(15):
                client.put("k")
        wait_for_output(cluster.add_member(binary=newest), "applied snapshot")
        assert [connect(each)(rpcs.AUTH_AUTH_STATUS).authRevision for each in cluster] == [1, 1]
