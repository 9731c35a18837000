"""The clients in real subinterpreters."""

import subprocess
import sys

import pytest

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

LAUNCHER = """
import _interpreters, sys
interpreter = _interpreters.create(sys.argv[1])
failure = _interpreters.exec(interpreter, sys.argv[2])
_interpreters.destroy(interpreter)
print(failure.formatted if failure else "works")
"""
BLOCKING = """
from etcd_pinwheel import Client
with Client({endpoint!r}, transport="http2", timeout=30) as etcd, etcd.lock("l", ttl=60):
    etcd.put("k", "v")
"""
ASYNC = """
import asyncio
from etcd_pinwheel import AsyncClient
async def main():
    async with AsyncClient({endpoint!r}, transport="http2", timeout=30) as etcd:
        await etcd.put("k", "v")
asyncio.run(main())
"""


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("kind", "program", "outcome"),
    [
        ("legacy", BLOCKING, "works"),
        ("isolated", ASYNC, "works"),
        ("isolated", BLOCKING, "InvalidArgument: Client requires daemon threads"),
    ],
    ids=["legacy", "isolated-async", "isolated-blocking"],
)
def test_a_client_works_or_fails_clearly(kind, program, outcome, server):
    command = [sys.executable, "-c", LAUNCHER, kind, program.format(endpoint=server.endpoint)]
    done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60)
    assert outcome in done.stdout
