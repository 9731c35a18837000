"""Proxies with a small or empty HPACK table, as Envoy allows. Node's nghttp2 enforces the limit."""

import shutil
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.client.intermediaries import WAIT_SECONDS, running

pytestmark = pytest.mark.process

PROXY = """
const http2 = require('http2');
const [port, endpoint, headerTableSize] = [process.argv[1], process.argv[2], +process.argv[3]];
const settings = { headerTableSize };
const behind = http2.connect('http://' + endpoint, { settings });
behind.on('error', () => process.exit(1));
http2.createServer({ settings }).on('stream', (caller, asked) => {
  const names = [':method', ':path', 'content-type', 'te', 'grpc-timeout', 'token'];
  const call = behind.request(Object.fromEntries(
    names.filter((name) => name in asked).map((name) => [name, asked[name]])));
  let trailers = {};
  call.on('response', (head, flags) => {
    const ended = flags & http2.constants.NGHTTP2_FLAG_END_STREAM;
    caller.respond(head, { waitForTrailers: !ended, endStream: Boolean(ended) });
  });
  call.on('trailers', (given) => { trailers = given; });
  caller.on('wantTrailers', () => caller.sendTrailers(trailers));
  for (const each of [call, caller]) { each.on('error', () => {}); }
  caller.on('close', () => call.close());
  caller.pipe(call).pipe(caller);
}).listen(+port, '127.0.0.1');
"""


@pytest.fixture(params=[0, 100, 4095])
def behind_small_tables(request: pytest.FixtureRequest, server: LocalMember) -> Iterator[str]:
    """The address of a proxy that advertises this header table size to both sides."""
    program = shutil.which("node")
    if program is None:
        pytest.skip("needs node")
    ports = ReservedPorts(1)
    try:
        (port,) = ports.numbers
        command = [program, "-e", PROXY, str(port), server.endpoint, str(request.param)]
        with running(command, port) as endpoint:
            yield endpoint
    finally:
        ports.release()


@pytest.mark.sampled(cases=1)
def test_calls_and_streams_pass(behind_small_tables: str, connect: Callable[..., Any]) -> None:
    client = connect([behind_small_tables], timeout=WAIT_SECONDS)
    with client.watch("k") as watch:
        for number in range(3):
            client.put("k", f"{number}")
            assert client.get("k").value == f"{number}".encode()
            assert watch.next_event(timeout=WAIT_SECONDS).value == f"{number}".encode()
