"""Real proxies that lose their connection to etcd after they have forwarded a write."""

import os
import shutil
import socket
from contextlib import closing

import pytest

from etcd_pinwheel import OutcomeUnknown
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.client.intermediaries import WAIT_SECONDS, running
from tests.support.tcp_server import TcpServer
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

NGINX = """
daemon off; master_process off; pid pid; error_log log;
events {}
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .;
    uwsgi_temp_path .; scgi_temp_path .;
    server {
        listen FRONT http2;
        location / { grpc_pass grpc://BACK; }
        error_page 502 /missing.html;
        location = /missing.html { root .; }
    }
}
"""
HAPROXY = """
listen etcd
    mode http
    bind FRONT proto h2
    server m1 BACK proto h2
"""
PROXIES = {
    "nginx_404": ("nginx -p {0} -e log -c {0}/conf", NGINX),
    "haproxy_refused_stream": ("haproxy -f {0}/conf", HAPROXY),
}


class Breaker(TcpServer):
    """A relay that closes the first connection with a marked write once that has been applied."""

    def __init__(self, target, is_applied):
        self._is_applied = is_applied
        self._broken = None
        super().__init__(lambda near: self.relay(near, self.connect(target), self._copy))

    def _copy(self, source, target):
        while data := source.recv(65_536):
            if b"marked" in data and self._broken is None:
                self._broken = source
            if target is not self._broken:
                target.sendall(data)
            if source is self._broken:
                eventually(self._is_applied, WAIT_SECONDS)
                break
        source.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def port():
    ports = ReservedPorts(1)
    yield ports.numbers[0]
    ports.release()


@pytest.mark.parametrize("is_new", [False, True], ids=["connected", "new"])
@pytest.mark.parametrize("name", PROXIES)
def test_the_write_is_applied_once(name, is_new, server, connect, port, tmp_path):
    command, text = PROXIES[name]
    program, *arguments = command.format(tmp_path).split()
    if (path := shutil.which(program, path=f"{os.environ['PATH']}:/usr/sbin")) is None:
        pytest.skip(f"{program} is not installed")
    direct = connect(server.endpoint)
    with closing(Breaker(server.endpoint, lambda: direct.get("k"))) as breaker:
        text = text.replace("FRONT", f"127.0.0.1:{port}")
        (tmp_path / "conf").write_text(text.replace("BACK", f"127.0.0.1:{breaker.port}"))
        with running([path, *arguments], port) as endpoint:
            etcd = connect(endpoint, timeout=WAIT_SECONDS)
            if not is_new:
                etcd.get("other")
            with pytest.raises(OutcomeUnknown):
                etcd.put("k", "marked")
    assert direct.get("k").version == 1
