"""Simulated TCP, DNS and network faults, seen through asyncio's streams."""

import asyncio
import socket
from contextlib import AsyncExitStack, closing
from random import Random

import pytest

from etcd_pinwheel.server_stub.simulation.network_loop import NetworkLoop
from etcd_pinwheel.server_stub.simulation.topology import Topology
from etcd_pinwheel.testing import SimulationError

MEGABYTE = 1_000_000


class Pair(Topology):
    """Two hosts with a connection from ``app`` to ``server``."""

    async def connect(self):
        """Return the reader and the writer of the client, and those of the server."""
        ends = (*await asyncio.open_connection("server", 80), *await self.accepted.get())
        for writer in ends[1::2]:
            self.cleanup.callback(writer.close)
        return ends

    async def run(self, test):
        self.server, self.accepted = self.add_host("server"), asyncio.Queue()
        listen = asyncio.start_server(lambda *ends: self.accepted.put_nowait(ends), port=80)
        async with await self.server.create_task(listen), AsyncExitStack() as self.cleanup:
            self.reader, self.writer, self.far_reader, self.far_writer = await self.connect()
            await test(self)


def on_two_hosts(test):
    def run():
        with closing(NetworkLoop(seed=0)) as loop:
            net = Pair(loop, [])
            loop.run_until_complete(net.app.create_task(net.run(test)))

    return run


async def seconds_for(work):
    clock = asyncio.get_running_loop().time
    began = clock()
    await work
    return clock() - began


async def assert_blocks(work):
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(work, 60)


@on_two_hosts
async def test_data_arrives_whole_and_in_order_while_the_link_changes(net):
    random, sent = Random(0), bytearray()
    for _ in range(50):
        net.delay(net.app, net.server, random.random())
        net.limit_bandwidth(net.app, net.server, random.choice([None, MEGABYTE]))
        net.writer.write(data := random.randbytes(random.choice([1, 1000, 300_000])))
        sent += data
        await asyncio.sleep(0.01)
    net.writer.close()
    assert await net.far_reader.read() == sent
    assert net.bytes_sent(net.app, net.server) == len(sent)


@on_two_hosts
async def test_a_handshake_takes_one_round_trip(net):
    net.delay(net.app, net.server, 0.25)
    assert await seconds_for(net.connect()) == pytest.approx(0.5, abs=0.001)


@on_two_hosts
async def test_connections_share_a_limited_link_equally(net):
    _, writer, reader, _ = await net.connect()
    net.limit_bandwidth(net.app, net.server, MEGABYTE)
    for each in (net.writer, writer):
        each.write(bytes(MEGABYTE))
    reads = (seconds_for(each.readexactly(MEGABYTE)) for each in (net.far_reader, reader))
    assert await asyncio.gather(*reads) == pytest.approx([2, 2], abs=0.02)


@on_two_hosts
async def test_a_link_recovers_as_soon_as_its_limit_is_removed(net):
    net.limit_bandwidth(net.app, net.server, 10)
    net.writer.write(bytes(MEGABYTE))
    net.limit_bandwidth(net.app, net.server, None)
    assert await seconds_for(net.far_reader.readexactly(MEGABYTE)) < 0.2


@on_two_hosts
async def test_a_one_way_cut_holds_back_one_direction(net):
    net.cut(net.app, net.server)
    net.writer.write(b"request")
    net.far_writer.write(b"event")
    assert await net.reader.read(9) == b"event"
    await assert_blocks(net.far_reader.read(9))
    await assert_blocks(net.connect())
    net.heal()
    assert await net.far_reader.read(9) == b"request"


@on_two_hosts
async def test_overlapping_partitions_heal_separately(net):
    heal_first, heal_second = net.isolate(net.app), net.cut(net.server, net.app, two_way=True)
    net.writer.write(b"late")
    net.writer.transport.abort()  # the kernel still delivers it
    heal_first()
    await assert_blocks(net.far_reader.read())
    heal_second()
    assert await net.far_reader.read() == b"late"


@on_two_hosts
async def test_a_reset_fails_both_ends_and_loses_data_in_flight(net):
    net.writer.write(b"lost")
    net.reset_connections(net.server)
    for reader in (net.reader, net.far_reader):
        with pytest.raises(ConnectionResetError):
            await reader.read(1)
    await net.connect()


@on_two_hosts
async def test_a_dropped_connection_stays_silent_while_new_ones_work(net):
    net.drop_connections(net.app)
    net.heal()
    for writer, reader in ((net.writer, net.far_reader), (net.far_writer, net.reader)):
        writer.write(b"lost")
        await assert_blocks(reader.read(1))
    _, writer, far_reader, _ = await net.connect()
    writer.write(b"new")
    assert await far_reader.read(3) == b"new"


@on_two_hosts
async def test_a_partition_with_resets_rejects_old_and_new_connections(net):
    net.isolate(net.app, resets=True)
    for work in (net.reader.read, net.connect):
        with pytest.raises(ConnectionResetError):
            await work()
    net.heal()
    await net.connect()


@on_two_hosts
async def test_a_paused_receiver_blocks_the_sender_when_the_buffers_are_full(net):
    net.server.pause()
    net.writer.write(bytes(MEGABYTE))
    await net.writer.drain()
    net.writer.write(bytes(MEGABYTE))
    await assert_blocks(net.writer.drain())
    net.server.resume()
    await net.far_reader.readexactly(2 * MEGABYTE)
    await net.writer.drain()


@on_two_hosts
async def test_a_killed_host_closes_connections_and_refuses_new_ones(net):
    assert net.server.resources() == ["socket on port 80"] * 2
    net.server.kill()
    assert await net.reader.read() == b""
    with pytest.raises(ConnectionRefusedError):
        await net.connect()


@on_two_hosts
async def test_a_name_resolves_to_all_its_hosts_in_varying_order(net):
    net.dns_name("Both.example", net.hosts)
    lookups = [await asyncio.get_running_loop().getaddrinfo("both.example", 80) for _ in range(20)]
    addresses = tuple(host.address for host in net.hosts)
    assert {tuple(each[-1][0] for each in found) for found in lookups} == {
        addresses,
        addresses[::-1],
    }


@on_two_hosts
async def test_unknown_destinations_fail_with_a_hint(net):
    with pytest.raises(socket.gaierror, match="dns_name"):
        await asyncio.open_connection("unknown.test", 80)
    with pytest.raises(OSError, match="no simulated host"):
        await asyncio.open_connection("198.18.9.9", 80)
    assert sum(each.startswith("socket") for each in net.app.resources()) == 1


@on_two_hosts
async def test_real_io_is_rejected(net):
    with socket.socket() as real:
        for work in (
            asyncio.open_connection(sock=real),
            asyncio.open_connection("server", 80, ssl=True),
            asyncio.create_subprocess_exec("true"),
        ):
            with pytest.raises(SimulationError, match="cannot be simulated"):
                await work


@on_two_hosts
async def test_invalid_arguments_are_rejected(net):
    for value in (-1, float("nan"), float("inf")):
        for fault in (net.delay, net.limit_bandwidth):
            with pytest.raises(ValueError, match=f"got {value}"):
                fault(net.app, net.server, value)
    with pytest.raises(ValueError, match="already in use"):
        net.add_host("server")
    with pytest.raises(ValueError, match="without a scheme or port"):
        net.dns_name("etcd:2379")
