"""Each test starts with the same store. The tests run twice, to see their own leftovers."""

from functools import cache

import pytest
import pytest_asyncio
import shop
from shop import etcd

from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.protos import etcdserverpb, rpcs

etcd.put("collected")


def contents():
    return {kv.key: (kv.value, kv.lease, kv.version) for kv in etcd.range("", prefix=True)}


INITIAL, CACHED, LEASES = contents(), dict(shop.cache), set(etcd.leases.list())


@pytest.fixture(autouse=True, params=["first", "second"])
def repetition():
    pass


def test_keys_and_leases():
    assert dict(shop.cache) == CACHED
    assert contents() == INITIAL
    assert set(etcd.leases.list()) == LEASES
    etcd.put("seed/changed", "test")
    etcd.put("seed/new", "test", ttl=600)
    etcd.delete("seed/deleted")
    etcd.leases.revoke(etcd.get("seed/leased").lease)
    shop.cache.sync()
    etcd.compact(etcd.put(b"\xff").revision)


def test_exactly_once_writes():
    etcd.put("once", retry="exactly_once")
    assert etcd.get("once").version == 1


def test_abandoned_claims():
    etcd.lock("abandoned", ttl=600, timeout=0).open()
    assert etcd.queue("jobs", max_attempts=1).take(ttl=600, timeout=10).open().text == "job"


def test_settings():
    assert (shop.settings.current.color, shop.settings.last_error) == ("blue", "")
    etcd.releases("shop").publish({"color": "red"})
    shop.settings.wait_for(lambda current: current.color == "red", timeout=30)


@cache
def production_settings():
    return etcd.settings("lazy", env="prod", defaults={"size": 0}, report=False).open()


def test_settings_of_an_environment_return_to_their_defaults():
    if production_settings.cache_info().currsize:
        assert production_settings().current.size == 0
    etcd.releases("lazy", env="prod").publish({"size": 1})
    production_settings().wait_for(lambda current: current.size == 1, timeout=30)


def test_cache_files_get_no_test_data(tmp_path):
    etcd.releases("cached").publish({"color": "red"})
    with etcd.settings("cached", cache_file=tmp_path / "cache.json"):
        assert not any(tmp_path.iterdir())


def test_services():
    assert list(shop.services) == ["main"]
    (own,) = (kv for kv in etcd.range("", prefix=True) if b"127.0.0.1:8000" in kv.value)
    for name in (b"b", b"c"):  # losing most instances starts a grace period
        etcd.put(own.key.replace(b"main", name), own.value.replace(b"main", name))
    shop.services.wait_for(lambda found: len(found) == 3, timeout=30)


@cache
def register_on_first_use():
    return etcd.register("lazy", "127.0.0.1:9000", ttl=600, drain=0).open()


def test_a_registration_that_outlives_its_test():
    register_on_first_use()
    (own,) = (kv for kv in etcd.range("", prefix=True) if b"127.0.0.1:9000" in kv.value)
    etcd.put(own.key, "overwritten")


def test_alarms():
    assert not etcd.maintenance.alarms()
    etcd.put("seed/changed", "test")
    alarm = etcdserverpb.AlarmRequest(action="ACTIVATE", alarm="NOSPACE", memberID=1)
    etcd.call(rpcs.MAINTENANCE_ALARM, alarm)


def test_authentication():
    assert not etcd.auth.status().enabled
    etcd.auth.add_user("root", "secret")
    etcd.auth.add_role("root")
    etcd.auth.grant_role("root", "root")
    etcd.auth.enable()
    with Client(username="root", password="secret") as root:
        root.put("seed/changed", "test")


@pytest.fixture(scope="session")
def session_key():
    etcd.put("session")


@pytest.fixture(scope="class")
def class_key():
    etcd.put("class")
    etcd.delete("collected")
    yield
    assert etcd.get("class")


@pytest.mark.usefixtures("class_key")
class TestSharedFixtures:
    def test_their_changes_last(self, request):
        assert not etcd.get("collected")
        assert not etcd.get("test")
        etcd.put("test")
        request.getfixturevalue("session_key")
        for key in ("class", "session"):
            assert etcd.get(key)
            etcd.delete(key)


def test_their_changes_end_with_their_scope():
    assert not etcd.get("class")
    assert etcd.get("collected")
    assert etcd.get("session")


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def async_cache():
    async with AsyncClient() as client, client.mirror("seed/", str) as mirror:
        yield mirror


@pytest.mark.asyncio(loop_scope="module")
async def test_a_cache_on_a_shared_event_loop(async_cache):
    assert dict(async_cache) == CACHED
    etcd.put("seed/new")
    await async_cache.sync()


def test_the_application_still_holds_its_lock():
    assert not shop.lock.lost
