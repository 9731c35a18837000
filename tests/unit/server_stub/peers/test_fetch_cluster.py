"""A server that is not a member yet gets the list of members."""

import asyncio
import errno
import socket
from typing import Any

import pytest

from etcd_pinwheel.server_stub.peers import (
    PeerLimits,
    PeerUnreachable,
    fetch_cluster,
)
from tests.support.plugins.skips import skip_as_not_applicable
from tests.support.server_stub.peers import CLUSTER, A, B, answering


async def test_the_members_are_returned(new_member: Any) -> None:
    a = await new_member(A)
    info = await fetch_cluster([a.url], None, 20)
    assert info == a.receiver.cluster_info()
    assert info.cluster_id == CLUSTER
    assert [each.id for each in info.members] == [A, B]


@pytest.fixture
def quiet(etcd_cluster) -> str:
    """A URL that accepts connections and never responds."""
    etcd_cluster[0].pause()
    return etcd_cluster[0].peer_url


@pytest.mark.etcd_simulation(size=2)
async def test_urls_are_tried_in_turn(etcd_cluster, quiet: str) -> None:
    urls = ["http://127.0.0.1:1", "not a url", quiet, etcd_cluster[1].peer_url]
    info = await fetch_cluster(urls, None, 60, PeerLimits(connect_seconds=1))
    assert {each.id for each in info.members} == {each.id for each in etcd_cluster}


@pytest.mark.etcd_simulation(size=1)
async def test_fetching_fails_if_no_url_responds(quiet: str) -> None:
    urls = ["http://127.0.0.1:1", "ftp://x", quiet]
    with pytest.raises(PeerUnreachable) as caught:
        await fetch_cluster(urls, None, 60, PeerLimits(connect_seconds=600))
    assert f"http://127.0.0.1:1: [Errno {errno.ECONNREFUSED}]" in str(caught.value)
    assert "ftp://x: not a valid peer URL" in str(caught.value)
    assert "no response within 60 s" in str(caught.value)
    with pytest.raises(PeerUnreachable, match="no URL"):
        await fetch_cluster([], None, 1)


async def test_connections_come_from_the_chosen_address() -> None:
    try:
        socket.create_server(("127.0.0.9", 0)).close()
    except OSError:
        skip_as_not_applicable("this system has only one loopback address")
    callers: asyncio.Queue[str] = asyncio.Queue()

    async def note(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        callers.put_nowait(writer.get_extra_info("peername")[0])
        writer.close()

    async with await asyncio.start_server(note, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        with pytest.raises(PeerUnreachable):
            await fetch_cluster([url], None, 20, PeerLimits(local_address="127.0.0.9"))
        assert await callers.get() == "127.0.0.9"


def of_etcd(versions: bytes, members: bytes = b'[{"id":2},{"id":1,"name":"a"}]') -> Any:
    def answer(asked: bytes) -> bytes:
        body = versions if asked.startswith(b"GET /version") else members
        return b"HTTP/1.1 200 OK\r\nX-Etcd-Cluster-ID: c1\r\n\r\n" + body

    return answering(answer)


@pytest.mark.parametrize(("said", "version"), [(b"3.5.0", "3.5.0"), (b"not_decided", "")])
async def test_an_etcd_reports_its_versions(said: bytes, version: str) -> None:
    async with of_etcd(b'{"etcdserver":"3.6.1","etcdcluster":"%b"}' % said) as url:
        info = await fetch_cluster([url], None, 20)
    assert (info.etcd_version, info.version) == ("3.6.1", version)
    assert [member.id for member in info.members] == [1, 2]


@pytest.mark.parametrize(
    "answers",
    [
        (b"<html>",),
        (b"[]",),
        (b'{"etcdserver":"three","etcdcluster":"3.5.0"}',),
        (b'{"etcdserver":"3.5.0","etcdcluster":"3.5.0"}', b"[{}]"),
    ],
)
async def test_an_invalid_member_response_is_named(answers: tuple[bytes, ...]) -> None:
    async with of_etcd(*answers) as url:
        with pytest.raises(
            PeerUnreachable, match=f"{url}: the response is not from an etcd member"
        ):
            await fetch_cluster([url], None, 20)
