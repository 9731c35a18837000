"""The client works under gevent. grpcio requires init_gevent(), and the error says so."""

import os
import subprocess
import sys

import pytest

from etcd_pinwheel.server_stub.local import LocalMember

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

PROGRAM = """
from gevent import monkey
monkey.patch_all()
import signal, sys
if sys.argv[2] == "init":
    import grpc.experimental.gevent
    grpc.experimental.gevent.init_gevent()
import gevent
from etcd_pinwheel import Client, EtcdError

signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # as gunicorn's workers do
try:
    with Client(sys.argv[1], timeout=20) as client, client.watch("a") as watch:
        client.put("a", "b")
        getting = [gevent.spawn(client.get, "a") for _ in range(5)]
        print([each.get().value for each in getting], watch.next_event(timeout=20).value)
except EtcdError as error:
    print(error)
"""


def run(endpoint: str, how: str, transport: str) -> str:
    command = [sys.executable, "-c", PROGRAM, endpoint, how]
    environ = {**os.environ, "ETCD_PINWHEEL_TRANSPORT": transport}
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=60, check=False, env=environ
    )
    assert done.stderr == ""
    return done.stdout


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(("how", "transport"), [("init", "grpcio"), ("", "http2")])
def test_greenlets_share_a_client(server: LocalMember, how: str, transport: str) -> None:
    assert run(server.endpoint, how, transport) == f"{[b'b'] * 5} b'b'\n"


def test_a_call_that_would_deadlock_is_rejected() -> None:
    assert "grpc.experimental.gevent.init_gevent()" in run("127.0.0.1:1", "", "grpcio")
