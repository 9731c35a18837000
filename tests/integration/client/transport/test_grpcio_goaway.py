"""Closing an async grpcio client whose calls were canceled while a proxy sent GOAWAY."""

import os
import shutil
import subprocess
import sys

import pytest

from etcd_pinwheel.server_stub.local import LocalMember
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.client.intermediaries import running

pytestmark = pytest.mark.slow

NGINX = """
daemon off; master_process off; pid pid; error_log log;
events {}
http {
    access_log off; keepalive_requests 30;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .;
    uwsgi_temp_path .; scgi_temp_path .;
    server { listen FRONT http2; location / { grpc_pass grpc://BACK; } }
}
"""
PROGRAM = """
import asyncio, faulthandler, sys
from etcd_pinwheel import AsyncClient

async def main():
    options = {"grpc.enable_retries": 1} if sys.argv[2] == "grpc_retries" else {}
    etcd = AsyncClient(sys.argv[1], transport="grpcio", grpc_options=options, timeout=60)
    async with etcd:
        for _ in range(3):
            puts = (etcd.put("k", "v") for _ in range(200))
            gets = (asyncio.wait_for(etcd.get("k"), n % 8 * 0.003) for n in range(200))
            calls = (call for pair in zip(puts, gets) for call in pair)
            await asyncio.gather(*calls, return_exceptions=True)
        faulthandler.dump_traceback_later(30, exit=True)

asyncio.run(main())
"""


@pytest.mark.parametrize("mode", ["default", "grpc_retries"])
def test_the_event_loop_is_not_blocked(mode, tmp_path):
    if (nginx := shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")) is None:
        pytest.skip("nginx is not installed")
    ports = ReservedPorts(1)
    (port,) = ports.numbers
    try:
        with LocalMember("--unsafe-no-fsync") as member:
            text = NGINX.replace("FRONT", f"127.0.0.1:{port}")
            back = member.endpoint.removeprefix("http://")
            (tmp_path / "conf").write_text(text.replace("BACK", back))
            with running(
                [nginx, "-p", tmp_path, "-e", "log", "-c", tmp_path / "conf"], port
            ) as url:
                for _ in range(3):  # gRPC's leak is a race
                    subprocess.run([sys.executable, "-c", PROGRAM, url, mode], check=True)
    finally:
        ports.release()
