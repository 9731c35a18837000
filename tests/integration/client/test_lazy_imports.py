"""A client imports only the features that it is configured for, and all of them at its creation.

A later import would fail after a chroot or an upgrade, or when no file descriptor is free.
"""

import json
import subprocess
import sys

import pytest

from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.mixed_clusters import ROOT, enable_auth
from tests.support.plugins.servers import QUICK
from tests.support.secured.signing import signing_keys

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

FEATURES = {
    "client.auth": ROOT,
    "client.interceptors.exactly_once": {"retry": "exactly_once"},
    "client.config_sources.url": {"endpoints": "etcd://localhost:1"},
    "client.config_sources.proxy": {"proxy": "http://localhost:1"},
    "balancers.pinned_multi": {"balancer": "pinned_multi"},
    "balancers.pinned_single": {"balancer": "pinned_single"},
    "balancers.round_robin": {"balancer": "round_robin"},
}
"""A module of each feature, and settings that need it."""

FAILOVER = """
import ast, asyncio, os, resource, sys
from contextlib import suppress
sys.modules["tornado"] = None  # tenacity imports it if it can, which would hide late imports
from etcd_pinwheel import AsyncClient, Client, put

class NoImports:
    def find_spec(self, name, path=None, target=None):
        if name != "_colorize":  # Python 3.15's traceback module tries it, and works without it
            print("imported", name, flush=True)
        raise ImportError(name)

def run(work):
    return loop.run_until_complete(work) if api == "async" else work

def use():
    run(client.get("k"))  # waits for a leader, so that the writes have a known outcome
    run(client.put("k", "v"))
    run(client.namespace("a/").put("k", "v", ttl=60))
    run(client.commit(client.txn().then(put("k", "w"))))
    print(run(client.get("k")).text, len(run(client.get_prefix("k"))), flush=True)

api, settings = sys.argv[1], ast.literal_eval(sys.argv[2])
client = (AsyncClient if api == "async" else Client)(timeout=30, **settings)
sys.meta_path.insert(0, NoImports())
if os.fork():
    os._exit(os.waitstatus_to_exitcode(os.wait()[1]))  # its open client would import at exit
loop = asyncio.new_event_loop()
use()
if settings.get("balancer") != "pinned_single":  # the others need no new connection
    while any(each.state.value != "ready" for each in client.endpoints.values()):
        run(client.get("k"))
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))
    with suppress(OSError):
        while True:
            os.open(os.devnull, os.O_RDONLY)
print(max(client.endpoints.values(), key=lambda each: each.calls).url, flush=True)
sys.stdin.readline()
use()
run(client.close())
"""


def imported_by(settings):
    program = f"""
import json, sys
from etcd_pinwheel import Client
Client(transport="http2", **{settings})  # whatever ETCD_PINWHEEL_TRANSPORT says
print(json.dumps([name.removeprefix("etcd_pinwheel.") for name in sys.modules]))
"""
    return json.loads(subprocess.check_output([sys.executable, "-c", program]))


def test_a_default_client_imports_no_optional_feature():
    assert {*FEATURES, "client.config_sources.file"}.isdisjoint(imported_by({}))


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("module", FEATURES)
def test_a_configured_feature_is_imported_with_the_client(module):
    assert module in imported_by(FEATURES[module])


def test_another_policy_does_not_import_health_aware():
    assert "balancers.health_aware" not in imported_by({"balancer": "round_robin"})


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("module", [each for each in FEATURES if "config_sources" not in each])
def test_a_forked_child_fails_over_without_imports_or_file_descriptors(module, api, tmp_path):
    with LocalCluster(QUICK, "--auth-token", signing_keys(tmp_path)) as cluster:
        if module == "client.auth":
            enable_auth(cluster.wait_for_leader())
        settings = {"endpoints": cluster.endpoints, **FEATURES[module]}
        command = [sys.executable, "-W", "ignore", "-c", FAILOVER, api, repr(settings)]
        with subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        ) as process:
            assert process.stdout.readline() == "w 1\n"
            busiest = process.stdout.readline().strip()
            next(each for each in cluster if busiest.endswith(each.endpoint)).kill()
            assert process.communicate("\n")[0] == "w 1\n"
        assert process.returncode == 0
