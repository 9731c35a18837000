"""HTTP/1.1 requests to the client port."""

import re
from collections.abc import Callable

import pytest

from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.comparison import ABSENT, Delta, between
from tests.support.lockstep.pages import both, differing_metrics
from tests.support.lockstep.pair import Disagreement, Pair
from tests.support.lockstep.servers import Servers
from tests.support.real_etcds import since


def compare(pair: Pair, what: str, found: list[Delta]) -> None:
    left = list(pair.excuses.unexplained("http", found))
    if left:
        raise Disagreement(what, left)


@pytest.mark.sampled(cases=5)
@pytest.mark.parametrize(
    "path",
    [
        "/health",
        "/health?serializable=true",
        "/health?serializable=false",
        "/health?exclude=NOSPACE",
        "/health?exclude=NOSPACE&exclude=CORRUPT",
        "/health?exclude=nonsense",
        "/version",
        "/nothing",
        "/",
        "/health/",
        "/healthy",
    ],
)
@pytest.mark.parametrize("method", ["GET", "POST", "HEAD"])
def test_pages(pair: Pair, method: str, path: str) -> None:
    etcd, bundled = both(pair, path, method)
    found = list(between(vars(etcd) | {"body": ""}, vars(bundled) | {"body": ""}, path))
    if etcd.body.startswith("{") and bundled.body.startswith("{"):
        found += between(etcd.document, bundled.document, f"{path}.body")
    elif etcd.body != bundled.body:
        found.append(Delta(f"{path}.body", etcd.body, bundled.body))
    compare(pair, f"{method} {path}", found)


@pytest.mark.parametrize("alarm", [1, 2])
@pytest.mark.parametrize(
    "path", ["/health", "/health?exclude=NOSPACE", "/health?exclude=CORRUPT&exclude=NOSPACE"]
)
def test_health_under_an_alarm(pair: Pair, alarm: int, path: str) -> None:
    pair.call(rpcs.MAINTENANCE_ALARM, action=1, memberID=7, alarm=alarm)
    etcd, bundled = both(pair, path)
    pair.call(rpcs.MAINTENANCE_ALARM, action=2, memberID=7, alarm=alarm)
    compare(pair, path, list(between(vars(etcd), vars(bundled), path)))


def test_metrics(pair: Pair) -> None:
    """Our server has all metrics of etcd that are not implementation-specific."""
    compare(pair, "/metrics", differing_metrics(pair))


def samples(page: str) -> dict[str, str]:
    """Return the values of a page as they are written, by name and labels."""
    lines = (line.rpartition(" ") for line in page.splitlines() if not line.startswith("#"))
    return {name: value for name, _, value in lines}


ONE_S_OWN = re.compile(
    r"(go|promhttp|etcd_grpc_proxy|etcd_debugging_(disk_backend_commit|snap|store))_"
    r"|.*(_go_version|grpc\.health)"
)


@since("3.7")
def test_samples_have_the_same_names_and_labels(start_servers: Callable[..., Servers]) -> None:
    """Programs look for whole lines: the order of the labels counts, too."""
    pair = start_servers().pair
    pair.call(rpcs.KV_PUT, key=b"a")
    pair.call(rpcs.KV_RANGE, key=b"a")
    pair.call(rpcs.KV_TXN, success=[{"request_range": {"key": b"a"}}])
    pair.call(rpcs.KV_RANGE, key=b"a", revision=999)
    pair.call(rpcs.CLUSTER_MEMBER_PROMOTE, ID=404)
    for action in (1, 2):
        pair.call(rpcs.MAINTENANCE_ALARM, action=action, memberID=7, alarm=1)
    both(pair, "/livez")
    etcd, bundled = (samples(page.body) for page in both(pair, "/metrics"))
    missing = {name for name in etcd.keys() - bundled.keys() if not ONE_S_OWN.match(name)}
    compare(pair, "/metrics", [Delta(f"/metrics.{plain(name)}", name, ABSENT) for name in missing])
    assert 'etcd_server_request_duration_seconds_count{success="true",type="Put"}' in bundled


def plain(sample: str) -> str:
    """Return the metric that a sample belongs to."""
    return re.sub(r"(_bucket|_sum|_count)?({.*)?$", "", sample)


def test_whole_numbers_are_integers(pair: Pair) -> None:
    """Also those that etcd writes with an exponent, which few programs expect."""
    _, bundled = both(pair, "/metrics")
    for name, value in samples(bundled.body).items():
        assert not value.endswith(".0"), name
    assert int(samples(bundled.body)["etcd_server_quota_backend_bytes"]) == 2**31


def test_calls_are_counted_from_0_for_every_code(pair: Pair) -> None:
    """A rate needs the value before the first call."""
    put = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
    etcd, bundled = (
        {
            name
            for name in samples(page.body)
            if name.startswith("grpc_server_handled") and put in name
        }
        for page in both(pair, "/metrics")
    )
    assert etcd == bundled
    assert len(bundled) == 17


def test_deleted_keys_are_not_counted(pair: Pair) -> None:
    for key in (b"a", b"b", b"a"):
        pair.call(rpcs.KV_PUT, key=key)
    pair.call(rpcs.KV_DELETE_RANGE, key=b"a")
    pages = [samples(page.body) for page in both(pair, "/metrics")]
    marker = 1
    assert [page["etcd_debugging_mvcc_keys_total"] for page in pages] == [str(1 + marker)] * 2


def test_durations_of_calls(start_servers: Callable[..., Servers]) -> None:
    """As etcd's alert for slow calls needs them."""
    pair = start_servers("--metrics=extensive").pair
    pair.call(rpcs.KV_PUT, key=b"a")
    name, method = "grpc_server_handling_seconds_count", 'grpc_method="Put"'
    for page in both(pair, "/metrics"):
        (line,) = [
            each for each in page.body.splitlines() if each.startswith(name) and method in each
        ]
        assert 'grpc_service="etcdserverpb.KV"' in line
        assert line.endswith((" 1", " 1.0"))


COUNTED = (
    "etcd_mvcc_put_total",
    "etcd_mvcc_delete_total",
    "etcd_mvcc_txn_total",
    "etcd_debugging_mvcc_keys_total",
    "etcd_debugging_mvcc_current_revision",
    "etcd_debugging_mvcc_compact_revision",
    "etcd_debugging_lease_granted_total",
    "etcd_debugging_lease_revoked_total",
    "etcd_debugging_mvcc_watcher_total",
    "etcd_debugging_mvcc_watch_stream_total",
    "etcd_server_has_leader",
    "etcd_server_is_leader",
)


def test_metrics_count_the_same(pair: Pair) -> None:
    before = both(pair, "/metrics")
    for key in (b"a", b"b", b"a"):
        pair.call(rpcs.KV_PUT, key=key)
    pair.call(rpcs.LEASE_LEASE_GRANT, ID=1, TTL=100)
    pair.call(rpcs.KV_DELETE_RANGE, key=b"a", range_end=b"c")
    pair.call(rpcs.KV_TXN, success=[{"request_put": {"key": b"c"}}])
    pair.call(rpcs.KV_COMPACT, revision=pair.revision, physical=True)
    after = both(pair, "/metrics")
    grown: list[dict[str, float]] = []
    for earlier, later in zip(before, after, strict=True):
        start, end = samples(earlier.body), samples(later.body)
        grown.append(
            {name: float(end[name]) - float(start[name]) for name in COUNTED if name in start}
        )
    etcd, bundled = grown
    compare(pair, "/metrics", list(between(etcd, bundled, "/metrics")))
