"""A JSON body with many streamed requests does not block the event loop."""

import asyncio

from etcd_pinwheel.server_stub.api.call import HttpRequest
from etcd_pinwheel.server_stub.api.gateway import Gateway
from tests.support.server_stub.inprocess.served import Served


async def test_other_tasks_run_between_the_keepalives_of_one_body(tmp_path):
    async with Served(tmp_path / "data") as served:
        path = "/v3/lease/keepalive"
        handler = Gateway(served.methods, lambda: False).routes()[path]

        async def count_lines():
            response = await handler(HttpRequest("POST", path, body=b'{"ID":1}' * 100))
            return len([line async for line in response.more])

        counting, iterations = asyncio.create_task(count_lines()), 0
        while not counting.done():
            await asyncio.sleep(0)
            iterations += 1
        assert counting.result() == 100
        assert iterations >= 100
