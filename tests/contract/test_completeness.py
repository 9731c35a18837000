"""Every public method of the client and of the objects it returns has a contract test.

The check is textual: ``.method`` must occur in the test files that cover the class. To add a
class, list it in ``COVERED_BY``.
"""

import inspect
import re
from pathlib import Path

import pytest

import etcd_pinwheel
from etcd_pinwheel import AsyncClient, Client

COVERED_BY = {
    "Client": "*",
    "Namespace": "*",
    "Watch": "watch",
    "Lease": "lease",
    "Lock": "lock",
    "Election": "election",
    "Leadership": "election",
    "LeaderTask": "election",
    "LeaderWatch": "election",
    "Barrier": "recipes_coordination",
    "DoubleBarrier": "recipes_coordination",
    "Party": "recipes_coordination recipes_watch_cache",
    "Job": "recipes_queue",
    "JobQueue": "recipes_queue",
    "LiveSettings": "recipes_settings",
    "Releases": "recipes_settings",
    "Mirror": "recipes_watch_cache",
    "MirrorMaker": "recipes_make_mirror",
    "Registration": "recipes_services",
    "Services": "recipes_services recipes_watch_cache",
    "SharedCounter": "recipes_transactions",
    "Transaction": "recipes_transactions",
}
EXEMPT = {"ServiceChannel"}  # Its methods are gRPC's channel interface.
NOT_BEHAVIOR_TESTS = {"test_completeness", "test_timeouts"}


def public_methods(cls):
    return {name for name, _ in inspect.getmembers(cls, callable) if not name.startswith("_")}


def unused(cls, subjects, receiver=""):
    """Return the public methods of a class that the tests of these subjects never mention."""
    folder = Path(__file__).parent
    paths = [path for subject in subjects.split() for path in folder.glob(f"test_{subject}.py")]
    source = "".join(p.read_text("utf-8") for p in paths if p.stem not in NOT_BEHAVIOR_TESTS)
    return public_methods(cls) - set(re.findall(rf"{receiver}\.(\w+)", source))


def test_every_class_is_listed():
    names = {n.removeprefix("Async") for n in etcd_pinwheel.__all__ if n.startswith("Async")}
    assert names == COVERED_BY.keys() | EXEMPT


@pytest.mark.parametrize("name", COVERED_BY)
def test_every_method_is_used(name):
    receiver = r"\b(?:etcd|destination|Client)" if name in ("Client", "Namespace") else ""
    for cls in (getattr(etcd_pinwheel, name), getattr(etcd_pinwheel, f"Async{name}")):
        assert unused(cls, COVERED_BY[name], receiver) == set()


@pytest.mark.parametrize("name", ["auth", "leases", "maintenance", "members"])
def test_every_sub_object_method_is_used(name, unused_urls):
    for client in (Client(unused_urls), AsyncClient(unused_urls)):  # Neither connects until used.
        assert unused(type(getattr(client, name)), "*", receiver=rf"\.{name}") == set()
