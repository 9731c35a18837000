"""Clients continue with the recipe keys and users that an earlier release has stored.

``stored-acd6e9b.tar.xz`` was written by acd6e9b. ``recipes`` is the directory of a member that was
killed, ``recipes.db`` a snapshot of it, ``billing.json`` the local copy of a program's settings,
``saved.*`` are files of a release. ``copy`` is the directory of a member into which
``make_mirror`` has copied the settings, and in which the barrier ``doors`` is closed.
"""

import json
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import Client, PermissionDenied, load_settings
from etcd_pinwheel.client.recipes.job_keys import JobKeys
from etcd_pinwheel.server_stub.__main__ import main
from tests.support.promises.stored import members_on, unpack

WAIT_SECONDS = 20.0
IN_FORCE = {"db": {"pool_size": 20, "hosts": ["a"]}, "mail": True}


@pytest.fixture
def stored(tmp_path: Path) -> Path:
    return unpack("stored-acd6e9b.tar.xz", tmp_path)


def plain(values: Any) -> Any:
    """Return values as they were published, from what programs get."""
    return json.loads(json.dumps(values, default=dict))


def value_of(etcd: Client, key: str) -> bytes | None:
    found = etcd.get(key)
    return found and found.value


def test_releases_and_canaries(stored: Path) -> None:
    with members_on(stored, {"recipes": None}) as endpoints, Client(endpoints) as etcd:
        releases = etcd.releases("billing", env="prod")
        history = [(each.number, each.author, each.comment) for each in releases.history()]
        assert history[-2:] == [(2, "bob", "more load"), (1, "ann", "first")]
        current = releases.current()
        assert current is not None
        assert plain(current.values) == IN_FORCE
        (trial,) = releases.trials()
        assert (trial.labels, trial.percent) == ({"zone": "a"}, 100)
        of_zone = {"instance": "w1", "labels": {"zone": "a"}}
        with etcd.settings("billing", env="prod", **of_zone) as settings:
            assert settings.current.db.pool_size == 50
        with etcd.settings("billing", env="prod", instance="w2") as settings:
            assert plain(settings.current) == {**IN_FORCE, "region": "eu"}
        releases.promote(trial.release)
        assert releases.rollback(1).values["db"]["pool_size"] == 10
    with members_on(stored, {"recipes": None}) as endpoints, Client(endpoints) as etcd:
        again = etcd.releases("billing", env="prod").current()
        assert again is not None
        assert again.values["db"]["pool_size"] == 10


def test_jobs_and_counters(stored: Path) -> None:
    with members_on(stored, {"recipes": None}) as endpoints, Client(endpoints) as etcd:
        jobs = []
        for _ in range(3):
            with etcd.queue("pictures").take(ttl=10, timeout=WAIT_SECONDS) as job:
                jobs.append(job.text)
        assert jobs == ["owl", "cat", "dog"], "the most urgent first"
        assert etcd.counter("visits").add(1) == 42
        assert value_of(etcd, "plain") == b"\x00\xff" * 10


def test_a_snapshot_with_recipes(stored: Path) -> None:
    target = [f"--data-dir={stored / 'restored'}", "--name=restored"]
    assert main(["restore", str(stored / "recipes.db"), *target]) == 0
    with members_on(stored, {"restored": None}) as endpoints, Client(endpoints) as etcd:
        assert etcd.counter("visits").add(1) == 42
        assert len(etcd.releases("billing", env="prod").trials()) == 1


def test_a_settings_cache_file(stored: Path) -> None:
    copy = stored / "billing.json"
    with (
        Client("127.0.0.1:1", timeout=0.1) as etcd,
        etcd.settings("billing", env="prod", cache_file=copy) as settings,
    ):
        assert settings.source == "copy"
        assert plain(settings.current) == {**IN_FORCE, "region": "eu"}


@pytest.mark.parametrize("suffix", ["json", "toml", "yaml"])
def test_files_of_settings(stored: Path, suffix: str) -> None:
    assert load_settings(stored / f"saved.{suffix}") == IN_FORCE


def test_a_file_with_only_strings(stored: Path) -> None:
    texts = {"db": {"pool_size": "20", "hosts": '["a"]'}, "mail": "true"}
    assert load_settings(stored / "saved.env") == texts


def test_users(stored: Path) -> None:
    with members_on(stored, {"users": None}) as endpoints:
        with Client(endpoints, username="ann", password="annpw") as ann:
            assert value_of(ann, "shop/1") == b"shoes"
            with pytest.raises(PermissionDenied):
                ann.get("secret")
        with Client(endpoints, username="root", password="rootpw") as root:
            assert value_of(root, "secret") == b"x"
            assert root.auth.users() == ("ann", "root")


def test_a_mirror_resumes(stored: Path) -> None:
    members = {"recipes": None, "copy": None}
    with (
        members_on(stored, members) as (source, destination),
        Client(source) as etcd,
        Client(destination) as copy,
    ):
        etcd.releases("billing").publish({"region": "us"})
        with etcd.make_mirror(copy, prefix="settings/") as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
            assert mirror.copied == 2, "the new release and the key that names it"


def test_barriers(stored: Path) -> None:
    with members_on(stored, {"copy": None}) as endpoints, Client(endpoints) as etcd:
        assert not etcd.barrier("doors").hold(), "it is closed"
        with etcd.double_barrier("start", 1, timeout=WAIT_SECONDS):
            pass


def test_a_cutoff_of_1_1_keeps_its_key_and_is_no_job(etcd_client):
    """A cutoff ends with its worker's lease, so no archive has one. 1.1.0 produced this key."""
    key = b"q.queue/cutoffs/694d8f3a-00000007"
    assert JobKeys(b"q.queue/").cutoff_of(0x694D8F3A, 7) == key
    etcd_client.put(key, lease=etcd_client.leases.grant(60, id=0x694D8F3A).id)
    queue = etcd_client.queue("q")
    queue.put("mail")
    with queue.take(ttl=10, timeout=WAIT_SECONDS) as job:
        assert (job.text, job.attempts) == ("mail", 1)
    assert queue.count() == 0
