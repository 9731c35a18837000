"""HTTP pages of both client ports."""

import http.client
import json
from dataclasses import dataclass
from typing import Any

from .comparison import ABSENT, Delta
from .pair import Pair


@dataclass(frozen=True)
class Page:
    """An HTTP response, without headers that change every second."""

    status: int
    content_type: str
    body: str

    @property
    def document(self) -> Any:
        return json.loads(self.body)


def fetch(endpoint: str, method: str, path: str, body: str) -> Page:
    connection = http.client.HTTPConnection(endpoint, timeout=60)
    try:
        connection.request(method, path, body)
        answer = connection.getresponse()
        text = answer.read().decode()
        return Page(answer.status, answer.getheader("content-type", ""), text)
    finally:
        connection.close()


def both(pair: Pair, path: str, method: str = "GET", body: str = "") -> tuple[Page, Page]:
    return pair.on_each(lambda side: fetch(side.endpoint, method, path, body))


IMPLEMENTATION_SPECIFIC = (
    # Metrics of the Go runtime, an out-of-process gateway, bbolt and the v2 store.
    "go_",
    "promhttp_",
    "etcd_grpc_proxy_",
    "etcd_debugging_disk_backend_commit_",
    "etcd_debugging_snap_",
    "etcd_debugging_store_",
    "etcd_server_go_version",
)


def differing_metrics(pair: Pair) -> list[Delta]:
    """Return the etcd metrics that the bundled server lacks or exports with another type."""
    etcd, bundled = both(pair, "/metrics")
    assert (etcd.status, bundled.status) == (200, 200)
    assert etcd.content_type.split(";")[0] == bundled.content_type.split(";")[0] == "text/plain"
    theirs, our = _families(etcd.body), _families(bundled.body)
    expected = (name for name in theirs if not name.startswith(IMPLEMENTATION_SPECIFIC))
    found = [Delta(f"/metrics.{n}", theirs[n], our.get(n, ABSENT)) for n in expected]
    return [delta for delta in found if delta.etcd != delta.bundled]


def _families(page: str) -> dict[str, str]:
    """Return the types of all metrics of a page, by name."""
    lines = (line.split() for line in page.splitlines() if line.startswith("# TYPE "))
    return {words[2]: words[3] for words in lines}
