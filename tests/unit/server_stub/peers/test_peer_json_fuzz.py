"""Any JSON response from a peer gives a usable result or PeerUnreachable."""

import asyncio
import json
from contextlib import suppress
from types import SimpleNamespace
from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.server_stub.cluster.membership import members_from_json, members_to_json
from etcd_pinwheel.server_stub.peers import PeerLimits, PeerUnreachable, fetch_cluster
from etcd_pinwheel.server_stub.peers.connection import Response
from etcd_pinwheel.server_stub.peers.http_client import PeerClient
from tests.support.malformed import each_extreme, mutated_json

MEMBERS = [
    {"id": 1, "peerURLs": ["http://a:2380"], "name": "a", "clientURLs": ["http://a:2379"]},
    {"id": 2, "peerURLs": ["http://b:2380"], "isLearner": True},
]
VERSIONS = {"etcdserver": "3.6.1", "etcdcluster": "3.6.0"}
HASH = {"header": {"revision": 9}, "hash": 7, "compact_revision": -1}


def responding(*bodies):
    """Return a connection, or a connection pool, that responds with each body in turn."""
    responses = [Response(200, body, {"x-etcd-cluster-id": "c1"}) for body in bodies]

    async def call(*arguments):
        return responses.pop(0)

    return SimpleNamespace(call=call, aborts=0)


def client_of(body):
    return PeerClient(SimpleNamespace(limits=PeerLimits()), responding(body), lambda: False)


def check_members(members):
    """Check that a member can store these members and list them to its clients."""
    assert members_from_json(members_to_json(members)) == members
    for member in members:
        listed = member.to_proto()
        assert (listed.ID, listed.name) == (member.id, member.name)


async def fetch(members, versions):
    connection = responding(members, versions)
    with mock.patch("etcd_pinwheel.server_stub.peers.bootstrap._get", connection.call):
        return await fetch_cluster(["http://a:2380"], None, 600)


async def read_members(body):
    check_members((await fetch(body, json.dumps(VERSIONS).encode())).members)


async def read_versions(body):
    info = await fetch(json.dumps(MEMBERS).encode(), body)
    assert isinstance(info.version, str)
    assert isinstance(info.etcd_version, str)


async def read_promotion(body):
    check_members(await client_of(body).promote(2, "", 600))


async def read_hash(body):
    found = await client_of(body).hash_kv(5, 600, recompute=False)
    assert all(isinstance(each, int) for each in found[:4])


READERS = pytest.mark.parametrize(
    ("read", "document"),
    [
        (read_members, MEMBERS),
        (read_versions, VERSIONS),
        (read_promotion, MEMBERS),
        (read_hash, HASH),
    ],
    ids=["members", "versions", "promotion", "hash"],
)


@READERS
@given(data=st.data())
def test_any_response(read, document, data):
    with suppress(PeerUnreachable):
        asyncio.run(read(data.draw(mutated_json(document))))


@READERS
async def test_extreme_values_in_a_response(read, document):
    await read(json.dumps(document).encode())
    for body in each_extreme(document):
        with suppress(PeerUnreachable):
            await read(body)
