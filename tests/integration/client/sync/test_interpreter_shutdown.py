"""Every unary call, and ``close``, works in a finalizer at interpreter shutdown.

No module can be imported by then, no thread started, and the built-in ``open`` is gone.
"""

import shutil
import subprocess
import sys

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.sync.auth import Auth
from etcd_pinwheel.client.sync.lease import Leases
from etcd_pinwheel.client.sync.maintenance import Maintenance
from etcd_pinwheel.client.sync.members import Members
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.client.time_limits import WAIT_SECONDS
from tests.support.paths import DATA
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.real_etcds import is_etcd_before
from tests.support.secured.signing import signing_keys
from tests.support.secured.tls_cluster import PASSWORD, secured_cluster

pytestmark = [pytest.mark.release_independent, pytest.mark.process]

ROOT_USER = {"username": "root", "password": PASSWORD}
URL = "etcd.config.endpoints[0].url"
CALLS = {
    "put": "etcd.put('k', '1'), etcd.put('expiring', 'v', ttl=60)",
    "get": "etcd.get('k').json(), etcd.get('k', serializable=True).text",
    "range": "etcd.range('a', 'z', sort_by='key')",
    "get_prefix": "etcd.get_prefix('k')",
    "count": "etcd.count('k')",
    "put_if_absent": "etcd.put_if_absent('k', 'v')",
    "compare_and_swap": "etcd.compare_and_swap('k', '1', '2')",
    "txn": "etcd.txn().then(put('k', '3')).commit()",
    "commit": "etcd.commit(etcd.txn().then(put('k', '4')))",
    "call": "etcd.call(rpcs.KV_RANGE, pb.RangeRequest(key=b'k'))",
    "namespace": "etcd.namespace('a/').namespace('b/').put('k', 'v')",
    "with_options": "etcd.with_options(timeout=20, metadata={'x-id': '1'}).get('k')",
    "exactly once": "etcd.put('k', '5', retry='exactly_once')",
    "exactly once in a view": "etcd.with_options(retry='exactly_once').namespace('a/').delete('k')",
    "update": "etcd.update('k', lambda old: '6')",
    "transact": "etcd.transact(lambda txn: txn.put('k', '7'))",
    "counter": "etcd.counter('visits').add(1)",
    "compact": "etcd.compact(etcd.put('k', '8').revision)",
    "delete": "etcd.delete('k')",
    "delete_prefix": "etcd.delete_prefix('a/')",
    "leases.grant": "etcd.leases.grant(60, id=7)",
    "leases.time_to_live": "etcd.leases.time_to_live(7, keys=True)",
    "leases.list": "etcd.leases.list()",
    "leases.revoke": "etcd.leases.revoke(7)",
    "members.list": "etcd.members.list()",
    "members.add": "etcd.members.add(etcd.members.list()[0].peer_urls)",
    "members.add_learner": "etcd.members.add_learner(etcd.members.list()[0].peer_urls)",
    "members.update": "etcd.members.update(1, ['http://127.0.0.1:1'])",
    "members.promote": "etcd.members.promote(1)",
    "members.remove": "etcd.members.remove(1)",
    "maintenance.status": f"etcd.maintenance.status(), etcd.maintenance.status({URL})",
    "maintenance.hash": "etcd.maintenance.hash()",
    "maintenance.hash_kv": "etcd.maintenance.hash_kv()",
    "maintenance.defragment": f"etcd.maintenance.defragment({URL})",
    "maintenance.alarms": "etcd.maintenance.alarms()",
    "maintenance.disarm": "etcd.maintenance.disarm()",
    "maintenance.move_leader": "etcd.maintenance.move_leader(etcd.members.list()[0].id)",
    "maintenance.validate_downgrade": "etcd.maintenance.validate_downgrade('1.0')",
    "maintenance.enable_downgrade": "etcd.maintenance.enable_downgrade('1.0')",
    "maintenance.cancel_downgrade": "etcd.maintenance.cancel_downgrade()",
    "auth.status": "etcd.auth.status()",
    "auth.add_user": "etcd.auth.add_user('bob', 'secret')",
    "auth.add_role": "etcd.auth.add_role('shop')",
    "auth.grant_permission": "etcd.auth.grant_permission('shop', 'k')",
    "auth.grant_role": "etcd.auth.grant_role('bob', 'shop')",
    "auth.users": "etcd.auth.users()",
    "auth.roles": "etcd.auth.roles()",
    "auth.roles_of": "etcd.auth.roles_of('bob')",
    "auth.permissions_of": "etcd.auth.permissions_of('shop')",
    "auth.revoke_role": "etcd.auth.revoke_role('bob', 'shop')",
    "auth.revoke_permission": "etcd.auth.revoke_permission('shop', 'k')",
    "auth.remove_role": "etcd.auth.remove_role('shop')",
    "auth.remove_user": "etcd.auth.remove_user('bob')",
    "auth.set_password": f"etcd.auth.set_password('root', {PASSWORD!r})",
    "invalidated token": "etcd.put('k', 'v')",
    "auth.disable": "etcd.auth.disable()",
    "auth.enable": "etcd.auth.enable()",
    "invalid key": "etcd.put(7)",
    "invalid option": "etcd.with_options(timeuot=1)",
    "future revision": "etcd.get('k', revision=10**9)",
    "unknown lease": "etcd.put('k', 'v', lease=7)",
    "close": "etcd.close()",
}
ERRORS = {
    **dict.fromkeys(["members.add", "members.add_learner"], "Refused"),
    **dict.fromkeys(["members.update", "members.promote", "members.remove"], "MemberNotFound"),
    "maintenance.validate_downgrade": "Refused",
    "maintenance.enable_downgrade": "Refused",
    "invalid key": "InvalidArgument",
    "invalid option": "TypeError",
    "future revision": "FutureRevision",
    "unknown lease": "LeaseNotFound",
}
"""The calls that fail at any other time too."""
NOT_UNARY = """
    barrier close_on_signal delete_many double_barrier election from_toml get_many lease lock
    make_mirror mirror once pages party put_many queue register releases semaphore services
    set_endpoints settings stop_mirror stream sync_endpoints watch watch_prefix
    leases.keep_alive leases.keep_alive_once maintenance.snapshot maintenance.snapshot_chunks
"""
SERVICES = {
    "": Client,
    "auth.": Auth,
    "leases.": Leases,
    "maintenance.": Maintenance,
    "members.": Members,
}
HOLD_A_LOCK = ["etcd.put('workers/1', 'busy')", "etcd.lock('job', ttl=600).open()"]
LEAVE = {"delete": "etcd.delete('workers/1')", "close": "etcd.close()"}


def at_shutdown(settings, calls, before=()):
    """Return the outcome of each call that has failed."""
    arguments = map(repr, ({"transport": "http2", "timeout": 20, **settings}, calls, before))
    done = subprocess.run(
        [sys.executable, "-W", "ignore", DATA / "finalizer_at_exit.py", *arguments],
        capture_output=True,
        text=True,
        timeout=2 * WAIT_SECONDS,
        check=True,
    )
    outcomes = dict(line.split(" -> ", 1) for line in done.stdout.splitlines())
    assert not done.stderr, sorted(set(done.stderr.splitlines()))
    assert list(outcomes) == list(calls)
    return {name: outcome for name, outcome in outcomes.items() if outcome != "ok"}


def test_every_method_is_listed():
    methods = {
        prefix + name
        for prefix, cls in SERVICES.items()
        for name in dir(cls)
        if callable(getattr(cls, name)) and not name.startswith("_")
    }
    assert methods - CALLS.keys() == set(NOT_UNARY.split())


@pytest.fixture
def cluster(server_kind, tmp_path):
    """One member with TLS, authentication and JWTs."""
    with secured_cluster(server_kind, "--auth-token", signing_keys(tmp_path), size=1) as secured:
        yield secured


@pytest.fixture
def settings(cluster):
    paths = {name: str(value) for name, value in cluster.client_settings.items()}
    return {"endpoints": cluster.endpoints, **paths, **ROOT_USER}


def test_every_unary_call_works_as_the_clients_first_use(settings, server_kind):
    failures, expected = at_shutdown(settings, CALLS), dict(ERRORS)
    if is_etcd_before(server_kind, "3.6"):  # it rejects this without a downgrade in progress
        expected["maintenance.cancel_downgrade"] = "Refused"
    assert {name: each.partition(":")[0] for name, each in failures.items()} == expected, failures


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    "extra",
    [
        {},
        {"retry": "exactly_once", "namespace": "app/"},
        {"sync_interval": 1, "batch_reads": True, "metrics": True, "tracing": True},
        {"balancer": "pinned_single"},
    ],
    ids=["default", "exactly once", "background work", "another policy"],
)
def test_closing_releases_a_lock(settings, extra):
    assert at_shutdown(settings | extra, LEAVE, HOLD_A_LOCK) == {}
    with Client(**settings | extra) as etcd:
        assert etcd.count("job/", prefix=True) == etcd.count("workers/1") == 0


def test_a_lease_that_the_client_holds_can_be_revoked(settings):
    before = ["etcd.put('workers/1', 'busy', lease=etcd.lease(600, id=7).open())"]
    assert at_shutdown(settings, {"revoke": "etcd.leases.revoke(7)", **LEAVE}, before) == {}


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("encoding", ["utf-16", "utf-8-sig"])
def test_a_password_file_is_read(settings, tmp_path, encoding):
    (path := tmp_path / "password").write_text(settings.pop("password"), encoding)
    assert at_shutdown(settings | {"password_file": str(path)}, LEAVE) == {}


def test_a_wrong_password_raises_the_usual_error(settings):
    failures = at_shutdown(settings | {"password": "wrong"}, LEAVE)
    assert [each.partition(":")[0] for each in failures.values()] == ["Unauthenticated"]


def test_a_call_passes_over_a_member_that_is_down(server_kind):
    with LocalCluster(QUICK, binary=BINARIES[server_kind]) as cluster:
        leader = cluster.wait_for_leader()
        down, up = (member for member in cluster if member is not leader)
        down.kill()
        endpoints = [down.endpoint, up.endpoint.replace("127.0.0.1", "localhost"), leader.endpoint]
        assert at_shutdown({"endpoints": endpoints}, LEAVE) == {}


def test_a_call_to_a_cluster_that_is_down_raises_the_usual_error(own_server):
    own_server.kill()
    failures = at_shutdown({"endpoints": own_server.endpoint, "timeout": 0.3}, LEAVE)
    assert [each.partition(":")[0] for each in failures.values()] == ["NotSent"]


def test_certificates_are_not_loaded_again_at_exit(settings, tmp_path):
    shutil.copy(settings["ca"], ca := tmp_path / "ca.pem")
    remove = f"__import__('os').remove({str(ca)!r})"
    assert at_shutdown(settings | {"ca": str(ca)}, LEAVE, [remove]) == {}
