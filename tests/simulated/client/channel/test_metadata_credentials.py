"""Metadata that etcd reads as a credential."""

import asyncio
import base64

import pytest

from etcd_pinwheel import ConfigError, InvalidArgument, PermissionDenied, TimedOut, Unauthenticated
from etcd_pinwheel.client.operations.txn import Txn, get
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import AuthenticateRequest
from tests.support.client.interceptors import interceptor
from tests.support.faults.simulated import PROMPT, others, simulated
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated

TTL = 5
GATEWAY = {"authorization": "Bearer for-a-gateway"}
CLAIMS = base64.urlsafe_b64encode(b'{"username": "guest", "revision": 7}').decode().rstrip("=")
TOKENS = [
    {"token": "anything"},
    {"authorization": "AbCdEfGhIjKlMnOp.12"},
    {"Authorization": f"Bearer e30.{CLAIMS}.signature"},
]


async def token_of(etcd, login):
    request = AuthenticateRequest(name=login["username"], password=login["password"])
    return (await etcd.call(rpcs.AUTH_AUTHENTICATE, request)).token


@pytest.mark.parametrize("metadata", TOKENS)
async def test_a_client_with_credentials_rejects_another_token(connect, metadata):
    with pytest.raises(InvalidArgument, match="the client has its own credentials"):
        connect(**ROOT).with_options(metadata=metadata)
    with pytest.raises(ConfigError, match=r"^metadata: .* holds an etcd token"):
        connect(token="mine", metadata=metadata)
    adding = interceptor(before=lambda call: call.metadata.update(metadata))
    with pytest.raises(InvalidArgument, match="holds an etcd token"):
        await connect(interceptors=[adding], **ROOT).get("k")


async def test_a_view_of_an_anonymous_client_acts_as_its_user_throughout(cluster, etcd):
    await enable_auth(cluster)
    alice = etcd.with_options(metadata={"token": await token_of(etcd, ALICE)})
    root = etcd.with_options(metadata={"token": await token_of(etcd, ROOT)})
    with pytest.raises(PermissionDenied):
        await alice.get("private")
    async with alice.lock("a/door", ttl=TTL) as own, root.lock("private", ttl=TTL) as other:
        await asyncio.sleep(3 * TTL)
        assert (own.lost.reason, other.lost.reason) == (None, None)
    await asyncio.sleep(PROMPT)
    assert not any(each.streams for each in etcd.endpoints.values())


@pytest.mark.parametrize("has_password", [True, False])
async def test_the_cluster_id_check_works_with_a_gateways_header(cluster, connect, has_password):
    cluster_id = (await connect().put("k", "v")).header.cluster_id
    await enable_auth(cluster)
    login = ROOT if has_password else {"token": await token_of(connect(), ROOT)}
    etcd = connect(metadata=GATEWAY, cluster_id=cluster_id, **login)
    assert (await etcd.get("k")).text == "v"
    for member in cluster:
        cluster.reset_connections(cluster.app, member)
    await asyncio.sleep(1)
    assert all(each.status.eligible for each in etcd.endpoints.values())


async def test_the_login_of_the_cluster_id_check_serves_the_first_call(cluster, connect):
    await enable_auth(cluster)
    for member in cluster:
        cluster.delay(cluster.app, member, 0.1)
    # Round trips: TCP, HTTP/2, one login and the write
    assert await connect(metadata=GATEWAY, **ROOT).put("k", "v", timeout=0.9)


@pytest.mark.parametrize(
    "read", [lambda etcd: etcd.get("k"), lambda etcd: etcd.commit(Txn().then(get("k")))]
)
async def test_a_read_needs_a_quorum_before_its_token_is_rejected(cluster, connect, read):
    await enable_auth(cluster)
    member = cluster.leader()
    etcd = connect(member.endpoint, metadata=GATEWAY, balancer="round_robin", timeout=0.5)
    with pytest.raises(Unauthenticated):
        await read(etcd)
    for other in others(cluster, member):
        cluster.cut(member, other)
    with pytest.raises(TimedOut):
        await read(etcd)


async def test_a_view_cannot_add_a_token_that_the_clients_would_override(connect):
    with pytest.raises(InvalidArgument, match="different etcd tokens"):
        connect(metadata={"token": "root's"}).with_options(metadata=TOKENS[1])
