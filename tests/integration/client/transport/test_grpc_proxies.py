"""The manual's configurations of nginx, HAProxy and Traefik, in front of a cluster with TLS."""

import os
import re
import shutil
import ssl
from contextlib import ExitStack, closing, suppress
from http.client import HTTPSConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from etcd_pinwheel import CallError, Client
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.client.intermediaries import WAIT_SECONDS, running
from tests.support.paths import ROOT
from tests.support.secured.tls_cluster import PASSWORD, secured_cluster
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.timing]

LOGIN = {"username": "root", "password": PASSWORD}
NGINX_CONF = """
daemon off; master_process off; pid pid; error_log log;
events {}
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .;
    uwsgi_temp_path .; scgi_temp_path .;
    include nginx.site;
}
"""
FILES = {
    "nginx": ["nginx.site"],
    "haproxy": ["haproxy.cfg"],
    "traefik": ["traefik.yml", "routes.yml"],
}
ARGUMENTS = {
    "nginx": "-p {0} -e log -c {0}/nginx.conf",
    "haproxy": "-f {0}/haproxy.cfg",
    "traefik": "--configfile={0}/traefik.yml",
}


@pytest.fixture
def cluster(server_kind):
    with secured_cluster(server_kind, "--election-timeout=2000", processes=True) as cluster:
        yield cluster


@pytest.fixture
def port():
    ports = ReservedPorts(1)
    yield ports.numbers[0]
    ports.release()


def configure(name, cluster, port, folder):
    """Write the files of the manual's section, with local addresses and paths."""
    shutil.copytree(Path(cluster.client_settings["ca"]).parent, folder, dirs_exist_ok=True)
    cert, key = (folder.joinpath(each).read_text() for each in ("cert.pem", "key.pem"))
    (folder / "cert-and-key.pem").write_text(cert + key)
    (folder / "nginx.conf").write_text(NGINX_CONF)
    page = (ROOT / "docs/client/proxies.md").read_text()
    text = re.search(rf"(?is)### {name}\n(.*?)\n### ", page)[1]
    local = {f"10.0.0.{n}:2379": each for n, each in enumerate(cluster.endpoints, 1)}
    local |= {"0.0.0.0:2379": f"127.0.0.1:{port}", "/etc/etcd": str(folder)}
    for example, value in {**local, "etcd.example.com": "localhost"}.items():
        text = text.replace(example, value.removeprefix("https://"))
    text = text.replace("entryPoints:", "global: {checkNewVersion: false}\nentryPoints:")
    for file, block in zip(FILES[name], re.findall(r"(?s)```\w+\n(.*?)```", text), strict=True):
        (folder / file).write_text(block)


def is_served(endpoint, settings):
    with suppress(CallError), Client(endpoint, **settings) as client:
        return client.put("ready", "")
    return False


def has_watches(cluster, member):
    context = ssl.create_default_context(cafile=cluster.client_settings["ca"])
    with closing(HTTPSConnection(urlsplit(member.client_url).netloc, context=context)) as http:
        http.request("GET", "/metrics")
        return re.search(rb"\netcd_debugging_mvcc_watcher_total [1-9]", http.getresponse().read())


@pytest.fixture
def proxy(name, cluster, port, tmp_path):
    """Provide a function that starts the proxy, and returns its context manager."""
    if (program := shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin")) is None:
        pytest.skip(f"{name} is not installed")
    configure(name, cluster, port, tmp_path)
    return lambda: running([program, *ARGUMENTS[name].format(tmp_path).split()], port)


@pytest.mark.parametrize("name", FILES)
def test_a_client_survives_a_restart_of_the_proxy_and_a_hung_member(proxy, cluster, port, connect):
    settings, endpoint = {**cluster.client_settings, **LOGIN}, f"https://localhost:{port}"
    admin = connect(endpoint, timeout=WAIT_SECONDS, **settings)
    etcd = admin.namespace("app/")
    with ExitStack() as running_proxy:
        running_proxy.enter_context(proxy())
        eventually(lambda: is_served(endpoint, settings), WAIT_SECONDS)
        with etcd.watch("k") as watch, etcd.lock("door", ttl=10) as lock:
            running_proxy.close()
            running_proxy.enter_context(proxy())
            etcd.put("k", "restarted", retry="exactly_once")
            assert watch.next_event(WAIT_SECONDS).text == "restarted"

            (host,) = (each for each in cluster if has_watches(cluster, each))
            leader = next(each for each in cluster if each is not host)
            admin.maintenance.move_leader(cluster.statuses()[leader.name].member_id)
            assert cluster.wait_for_leader() is leader

            host.pause()
            etcd.put("k", "hung", retry="exactly_once")
            assert [etcd.get("k").text for _ in range(6)] == ["hung"] * 6
            assert watch.next_event(WAIT_SECONDS).text == "hung"
            host.resume()
            assert not lock.lost.is_set()
