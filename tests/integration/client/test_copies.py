"""Errors survive the trip back from a process pool, and objects of a client cannot make it."""

import copy
import multiprocessing
import pickle
from collections.abc import Callable

import pytest

from etcd_pinwheel import (
    AsyncClient,
    Client,
    LeaseNotFound,
)
from etcd_pinwheel.server_stub.local import LocalMember


def put_on_no_lease(endpoint: str) -> None:
    """What the worker process does."""
    with Client(endpoint) as etcd:
        etcd.put("job", "1", lease=4711)


@pytest.mark.process
def test_an_error_is_pickled_across_a_process_pool(members: Callable[[str], LocalMember]) -> None:
    endpoint = members("bundled").endpoint
    with (
        multiprocessing.get_context("spawn").Pool(1) as pool,
        pytest.raises(LeaseNotFound, match="requested lease not found") as caught,
    ):
        pool.apply_async(put_on_no_lease, (endpoint,)).get(timeout=60)
    assert (caught.value.endpoint, caught.value.attempts) == (f"http://{endpoint}", 1)


BOUND = {
    "lock": lambda etcd: etcd.lock("l"),
    "queue": lambda etcd: etcd.queue("q"),
    "election": lambda etcd: etcd.election("e"),
    "lease": lambda etcd: etcd.lease(5),
    "counter": lambda etcd: etcd.counter("c"),
    "namespace": lambda etcd: etcd.namespace("n/"),
    "watch cache": lambda etcd: etcd.mirror("m/"),
}


@pytest.mark.parametrize("client_class", [Client, AsyncClient])
@pytest.mark.parametrize("duplicate", [pickle.dumps, copy.deepcopy])
@pytest.mark.parametrize("kind", BOUND)
@pytest.mark.filterwarnings("ignore:.* was never opened")
def test_objects_of_a_client_cannot_be_pickled(client_class, duplicate, kind):
    with pytest.raises(TypeError, match=r"belongs to an etcd client.* pass its name instead"):
        duplicate(BOUND[kind](client_class("127.0.0.1:1")))
