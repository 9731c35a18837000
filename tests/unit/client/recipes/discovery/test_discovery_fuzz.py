"""A registration or cache file with any content is either reported as malformed or is usable."""

import json
import socket
from contextlib import suppress
from dataclasses import asdict
from functools import partial
from random import Random

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel.client.errors import InvalidArgument
from etcd_pinwheel.client.recipes.discovery.address import split_address
from etcd_pinwheel.client.recipes.discovery.cache_file import InstanceCacheFile, UnusableCacheFile
from etcd_pinwheel.client.recipes.discovery.catalog import Catalog
from etcd_pinwheel.client.recipes.discovery.channel import Targets, resolve
from etcd_pinwheel.client.recipes.discovery.formats import FORMATS, format_of
from etcd_pinwheel.client.recipes.discovery.instance import (
    MAX_METADATA_DEPTH,
    MAX_WEIGHT,
    Instance,
    check_instance,
)
from etcd_pinwheel.client.recipes.discovery.live_instances import LiveInstances
from etcd_pinwheel.client.results import KeyValue
from tests.support.malformed import as_bytes, each_extreme, mutated, mutated_json, nested

INSTANCE = Instance("a", "10.0.0.7:8080", {"zone": "east", "version": "2"}, 3)
JSON_FORMATS = ("own", "kratos", "skydns")
CACHED = {"service": "web/", "instances": [asdict(INSTANCE)]}
ADDRESSES = mutated("10.0.0.7:8080", "[::1]:80", "web-0.example.org:443", "http://a:1/,b:2")
METADATA = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | mutated("text"),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(mutated("name"), inner, max_size=2),
    max_leaves=3,
)


@pytest.fixture(scope="module", autouse=True)
def no_dns():
    """Restrict the real ``getaddrinfo`` to numeric hosts, so that no query leaves the machine."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            socket, "getaddrinfo", partial(socket.getaddrinfo, flags=socket.AI_NUMERICHOST)
        )
        yield


@pytest.fixture(scope="module")
def cache(tmp_path_factory):
    return InstanceCacheFile(tmp_path_factory.mktemp("cache") / "web.json", "web/")


def registration(name, instance=INSTANCE):
    """Return the key and value that register an instance in a format."""
    return next(iter(format_of(name, None).layout.write("web", instance, 7).items()))


def use(instance):
    """Do with an instance what callers, gRPC channels and ``pinwheel services`` do."""
    assert 0 <= instance.port < 65536
    Targets(None, (), None).of([instance], resolve)
    json.dumps(dict(instance.metadata))
    if instance.weight:
        Random(0).choices([instance] * 2, [instance.weight] * 2)


def read_everywhere(name, value):
    """Give a value to both readers of registrations, and return the instances that they accept."""
    form = format_of(name, None)
    kv = KeyValue(registration(name)[0].encode(), value, 2, 2, 1, 7)
    live, catalog = LiveInstances("web", form.layout, 0.5, 30), Catalog(form, "web")
    for revision in (2, 3):  # the second read compares the instance with the first
        live.replace([kv], revision, 0.0)
        catalog.put(kv)
    assert live.invalid.keys() == catalog.unreadable.keys()
    assert all(len(problem) < 500 for problem in catalog.unreadable.values())
    for each in catalog.registrations():
        assert isinstance(each.shown_labels, str)
        json.dumps(each.json_labels, allow_nan=False)
        use(each.instance)
    return list(live.values.values())


@pytest.mark.parametrize("name", FORMATS)
@given(data=st.data())
def test_any_registration(name, data):
    _, value = registration(name)
    values = (
        mutated_json(json.loads(value)) if name in JSON_FORMATS else mutated(value).map(as_bytes)
    )
    read_everywhere(name, data.draw(values))


@pytest.mark.parametrize("name", JSON_FORMATS)
def test_extreme_values_in_a_registration(name):
    for value in each_extreme(json.loads(registration(name)[1])):
        read_everywhere(name, value)


@pytest.mark.parametrize("address", ["a:65536", "a:" + "9" * 20, "a:" + "9" * 5000], ids=len)
def test_a_port_out_of_range_is_malformed(address):
    assert read_everywhere("go-zero", address.encode()) == []


@pytest.mark.parametrize("host", ["a..b", "a" * 64, "\ud800", "\0"], ids=ascii)
def test_an_invalid_host_name_does_not_hide_other_instances(host):
    routes = Targets(None, (), None).of([Instance("b", f"{host}:1"), INSTANCE], resolve)
    assert [target.addresses for target in routes.direct] == ["ipv4:10.0.0.7:8080"]


@given(ADDRESSES)
@example("a:" + "9" * 5000)
def test_any_address(address):
    with suppress(InvalidArgument):
        host, port = split_address(address)
        assert split_address(f"{host}:{port}") == (host, port)


@given(ADDRESSES, st.dictionaries(st.text(), METADATA, max_size=2), st.integers(1, MAX_WEIGHT))
@example("a:1", {"a": "\ud800"}, 1)
@example("a?b:1", {}, 1)
def test_what_can_be_registered_can_be_read(address, metadata, weight):
    try:
        host, port = split_address(address)
        instance = check_instance(f"{host or 'a'}:{port}", "a", metadata, weight)
    except InvalidArgument:
        return
    read = {
        name: read_everywhere(name, registration(name, instance)[1].encode()) for name in FORMATS
    }
    assert read["own"] == [instance]
    assert all([each.port for each in found] == [instance.port] for found in read.values()), read


@pytest.mark.parametrize("depth", [MAX_METADATA_DEPTH, 900, 100_000])
def test_deeply_nested_metadata_cannot_be_registered(depth):
    with pytest.raises(InvalidArgument, match=r"metadata .*nesting exceeds"):
        check_instance("a:1", None, {"a": nested(depth)}, 1)


def test_the_deepest_metadata_can_be_read_and_cached(cache):
    instance = check_instance("a:1", "a", {"a": nested(MAX_METADATA_DEPTH - 1)}, 1)
    assert read_everywhere("own", registration("own", instance)[1].encode()) == [instance]
    cache.latest = {"a": instance}
    cache.save()
    assert cache.read() == [instance]


def read_cache(cache, content):
    """Read a cache file with this content, and use its instances."""
    cache.path.write_bytes(content)
    try:
        instances = cache.read()
    except UnusableCacheFile:
        return
    for each in instances:
        use(each)


@given(content=mutated_json(CACHED))
def test_any_cache_file(cache, content):
    read_cache(cache, content)


def test_extreme_values_in_a_cache_file(cache):
    for content in each_extreme(CACHED):
        read_cache(cache, content)


@given(value=mutated_json(json.loads(registration("own")[1])))
def test_what_can_be_read_survives_the_cache_file(cache, value):
    instances = read_everywhere("own", value)
    cache.latest = {each.id: each for each in instances}
    cache.save()
    assert repr(cache.read()) == repr(instances)  # NaN is not equal to itself
