"""The client works unchanged when instrumentation wraps grpcio's channels and calls.

Instrumentation is process-wide, so each test runs a separate process.
"""

import os
import signal
import socket
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.skips import not_applicable
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

WAIT_SECONDS = 60.0

SWITCH_ON = {
    "nothing": "",
    "opentelemetry": """
from opentelemetry.instrumentation import grpc
grpc.GrpcInstrumentorClient().instrument()
grpc.GrpcAioInstrumentorClient().instrument()
""",
    "sentry": """
import sentry_sdk
from sentry_sdk.integrations.grpc import GRPCIntegration
sentry_sdk.init(integrations=[GRPCIntegration()])
""",
    "the client's own": """
import os
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
trace.set_tracer_provider(TracerProvider())
os.environ |= {"ETCD_PINWHEEL_METRICS": "true", "ETCD_PINWHEEL_TRACING": "true"}
""",
}

BLOCKING = """
import os, sys, threading
from etcd_pinwheel import Client

before = set(threading.enumerate())
with Client(sys.argv[1]) as client:
    client.put("a", "b")
    child = os.fork()
    if not child:
        with Client(sys.argv[1]) as own:
            os._exit(7 if own.get("a").value == b"b" else 8)
    print("child", os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    with client.watch("a") as watch, client.lease(10) as lease:
        client.put("a", "c", lease=lease)
        print("event", watch.next_event(timeout=20).value)
    print("snapshot", client.maintenance.snapshot(sys.argv[2]).size_bytes > 0)
    print("chunk", len(next(client.maintenance.snapshot_chunks())) > 0)
print("left", set(threading.enumerate()) - before)
"""

AWAITED = """
import asyncio, sys
from etcd_pinwheel import AsyncClient

async def main():
    async with AsyncClient(sys.argv[1]) as client:
        await client.put("a", "b")
        async with client.watch("a") as watch, client.lease(10) as lease:
            await client.put("a", "c", lease=lease)
            print("event", (await watch.next_event(timeout=20)).value)
        print("snapshot", (await client.maintenance.snapshot(sys.argv[2])).size_bytes > 0)
    print("left", asyncio.all_tasks() - {asyncio.current_task()})

asyncio.run(main())
"""


def run(program: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    quiet = "ignore:This process"  # is multi-threaded: Python warns of its fork
    command = [sys.executable, "-W", quiet, "-c", program, *arguments]
    return subprocess.run(
        command, capture_output=True, text=True, timeout=WAIT_SECONDS, check=False
    )


@pytest.mark.parametrize("tracing", ["opentelemetry", "sentry", "the client's own"])
def test_a_client_works_forks_and_closes(server: LocalMember, tracing: str, tmp_path: Path) -> None:
    done = run(SWITCH_ON[tracing] + BLOCKING, server.endpoint, str(tmp_path / "backup.db"))
    expected = ["child 7", "event b'c'", "snapshot True", "chunk True", "left set()"]
    assert done.stdout.splitlines() == expected, done.stderr
    assert done.stderr == ""


@pytest.mark.parametrize("tracing", ["opentelemetry", "sentry", "the client's own"])
def test_an_async_client_works_and_closes(
    server: LocalMember, tracing: str, tmp_path: Path
) -> None:
    done = run(SWITCH_ON[tracing] + AWAITED, server.endpoint, str(tmp_path / "backup.db"))
    assert done.stdout.splitlines() == ["event b'c'", "snapshot True", "left set()"], done.stderr
    assert done.stderr == ""


APPLICATION = """
import os
from etcd_pinwheel import Client, ClientForked

endpoint = os.environ["ENDPOINT"]
etcd = Client(endpoint)
etcd.put("a", "b")

def application(environ, start_response):
    global etcd
    try:
        etcd.get("a")
    except ClientForked:  # instrumented clients use grpcio
        etcd = Client(endpoint)
    start_response("200 OK", [])
    return [etcd.get("a").value]
"""


@pytest.mark.slow
@not_applicable(not hasattr(os, "fork"), "no fork here")
@pytest.mark.parametrize("tracing", SWITCH_ON)
def test_gunicorn_forks_workers_while_a_client_is_in_use(
    server: LocalMember, tracing: str, tmp_path: Path
) -> None:
    (tmp_path / "served.py").write_text(SWITCH_ON[tracing] + textwrap.dedent(APPLICATION))
    command = [sys.executable, "-m", "gunicorn", "--preload", "--workers=2", "--bind=unix:socket"]
    environment = {**os.environ, "ENDPOINT": server.endpoint}
    with (
        (tmp_path / "log").open("w+") as log,
        subprocess.Popen(
            [*command, "served"], cwd=tmp_path, env=environment, stderr=log
        ) as gunicorn,
    ):
        try:
            answers = {ask(tmp_path / "socket") for _ in range(6)}
            gunicorn.send_signal(signal.SIGTERM)
            code = gunicorn.wait(WAIT_SECONDS)
        finally:
            gunicorn.kill()
        log.seek(0)
        output = log.read()
    assert answers == {b"b"}, output
    assert code == 0
    assert output.count("Booting worker") == 2, "none has died"
    assert "Traceback" not in output


def ask(path: Path) -> bytes:
    """Wait for the server, send a request and return the response body."""
    with socket.socket(socket.AF_UNIX) as connection:
        eventually(lambda: connection.connect_ex(str(path)) == 0, WAIT_SECONDS)
        connection.settimeout(WAIT_SECONDS)
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        response = b"".join(iter(lambda: connection.recv(4096), b""))
        return response.partition(b"\r\n\r\n")[2]
