"""Recipes keep working when another application writes malformed values under their prefix."""

import json

import pytest

from tests.support.contract import DEADLINE, TTL
from tests.support.malformed import EXTREME_JSON


@pytest.fixture
def etcd(etcd_client):
    return etcd_client.with_options(timeout=DEADLINE)


def test_service_discovery(etcd, tmp_path):
    def register(name, metadata):
        value = b'{"Addr": "127.0.0.1:1", "Metadata": {"a": %b}}' % metadata
        etcd.put(f"services/web/{name}/1", value)

    cache_file = tmp_path / "web.json"
    with etcd.services("web", cache_file=cache_file) as services:
        for name, value in [*EXTREME_JSON.items()] * 2:
            register(name, value)
        register("last", b"1")
        services.wait_for(lambda view: "last" in view, timeout=DEADLINE)
        assert "arrays-400" in services
        assert "arrays-900" not in services
    assert {each["id"] for each in json.loads(cache_file.read_text())["instances"]} == set(services)


def test_job_workers(etcd):
    queue = etcd.queue("q")
    for name, value in EXTREME_JSON.items():
        job_id = queue.put(name)
        etcd.put(
            f"q.queue/notes/{job_id}", b'{"attempts": %b, "failed_after": 0, "error": null}' % value
        )
        with queue.take(ttl=TTL, timeout=DEADLINE) as job:
            assert job.text == name


def test_a_job_id_that_is_not_utf_8(etcd):
    etcd.put(b"q.queue/jobs/\xff", "work")
    with etcd.queue("q").take(ttl=TTL, timeout=DEADLINE) as job:
        assert job.id == "\udcff"


def test_a_double_barrier(etcd):
    for value in EXTREME_JSON.values():
        etcd.put("b.barrier/entered", value)
        with etcd.double_barrier("b", 1, ttl=TTL, timeout=DEADLINE):
            assert len(etcd.get("b.barrier/entered").json()) == 1
