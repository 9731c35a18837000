"""A worker with many clients, which share the requests and each hold a watch and a lease."""

import asyncio
from collections.abc import Callable, Collection
from contextlib import AsyncExitStack
from dataclasses import replace
from math import ceil
from typing import Final

from ...client.aio.client import AsyncClient
from .job import DONE, JOIN_SECONDS, READY, Job
from .observe import established_connections
from .recording import FleetRecord, LeaseRecord, Recording
from .worker import WARM_UP_SECONDS, Control, Load, connected, read_back, send_requests

MAX_JOINING: Final = 4
"""The clients that start at the same time. More would be a login storm before the fault."""


async def work_as_fleet(
    job: Job, control: Control, when_started: Callable[[], object] = lambda: None
) -> Recording:
    """Execute a job. The clients close before the audit, because they may keep the cluster down."""
    clients: dict[int, AsyncClient] = {}
    load, streams = Load(clients, job), list[asyncio.Task[None]]()
    addresses = job.members if job.dns_name else job.endpoints
    async with AsyncExitStack() as stack, asyncio.TaskGroup() as group:
        connections = stack.enter_context(established_connections(addresses))
        turns = asyncio.Semaphore(ceil(MAX_JOINING / job.workers))

        async def join(number: int) -> None:
            await asyncio.sleep(number * JOIN_SECONDS)
            async with turns:
                clients[number] = await stack.enter_async_context(connected(_job_of(number, job)))
                streams.extend(await load.open_streams(group, number))

        await asyncio.wait([group.create_task(join(number)) for number in job.own_clients])
        await load.write_initial_key()
        when_started()
        await asyncio.sleep(WARM_UP_SECONDS)
        control.send(READY)
        load.began = await asyncio.shield(control.begins_at)
        await send_requests(load.loops, load.began, job, control.stopped)
        for task in streams:
            task.cancel()
        await _close(clients.values())
    control.send(DONE)
    await control.may_audit.wait()
    fleet = FleetRecord(
        job.clients,
        sorted(each.lost_at for each in load.leases.values() if each.lost_at is not None),
        [at - load.began for at in connections] or None,
    )
    stored = await read_back(job, job.prefix)
    return replace(load.recording(), stored=stored, lease=LeaseRecord(job.lease_ttl), fleet=fleet)


def _job_of(client: int, job: Job) -> Job:
    """Rotate the endpoints, so that clients that prefer the first one are spread evenly."""
    first = client % len(job.endpoints)
    return replace(job, endpoints=[*job.endpoints[first:], *job.endpoints[:first]])


async def _close(clients: Collection[AsyncClient]) -> None:
    await asyncio.gather(*(each.close(timeout=0) for each in clients))
