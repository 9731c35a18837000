"""The silence of an etcd that prepares a large watch response, for simulated members.

etcd has one sender for each watch stream. While it looks up previous values or splits a response
into fragments, that stream gets no other response, but the member serves every other request.
"""

import asyncio
from contextlib import contextmanager
from typing import NamedTuple
from unittest import mock

from etcd_pinwheel.server_stub.api.watch import _Stream

SLOW_VALUE = b"slow to send"
"""The value that makes a response count as large."""


class Attempt(NamedTuple):
    started: float
    first_key: bytes


@contextmanager
def slow_responses(seconds, parts=1):
    """Delay each response with ``SLOW_VALUE``, in fragments that share the time.

    Yields a list that gets an ``Attempt`` whenever a member begins to prepare one. Each costs the
    whole work, because etcd finishes a response even if its stream is canceled.
    """
    event_responses, attempts = _Stream.event_responses, []
    batches = _Stream.batches

    def is_large(batch):
        return any(event.kv.value == SLOW_VALUE for event in batch.events)

    def split(stream):
        found = []
        for batch in batches(stream):
            found += [(batch, part) for part in range(parts)] if is_large(batch) else [batch]
        return found

    async def prepare(stream, item):
        if type(item) is not tuple:
            return await event_responses(stream, item)
        batch, part = item
        if part == 0:
            attempts.append(Attempt(asyncio.get_running_loop().time(), batch.events[0].kv.key))
        await asyncio.sleep(seconds / parts)
        (response,) = await event_responses(stream, batch)
        size = len(response.events)
        events = response.events[part * size // parts : (part + 1) * size // parts]
        del response.events[:]
        response.events.extend(events)
        response.fragment = part < parts - 1
        return [response]

    with mock.patch.multiple(_Stream, batches=split, event_responses=prepare):
        yield attempts
