"""The catalog of registered instances, in the key formats of several frameworks."""

import json

import pytest

from etcd_pinwheel.client.errors import InvalidArgument
from etcd_pinwheel.client.recipes.discovery.catalog import Catalog
from etcd_pinwheel.client.recipes.discovery.formats import FORMATS, format_of
from etcd_pinwheel.client.recipes.discovery.instance import Instance
from etcd_pinwheel.client.results import KeyValue

LEASE = 0x694D7E1A2B3C4D5E


def stored(form, service, instance, *, lease=LEASE, leaving=False, revision=7):
    written = form.layout.write(service, instance, lease, leaving=leaving)
    return [
        KeyValue(key.encode(), value.encode(), revision, revision, 1, lease)
        for key, value in written.items()
    ]


def one(address="10.0.0.7:8080", **facts):
    return Instance(facts.pop("id", address), address, **facts)


@pytest.mark.parametrize("name", FORMATS)
def test_every_format(name):
    """The catalog lists each layout's keys under the right service."""
    form = format_of(name, None)
    catalog = Catalog(form, None)
    service = "web.example.org" if name == "skydns" else "web"
    catalog.load([*stored(form, service, one()), *stored(form, service, one("[::1]:1"), lease=5)])
    assert catalog.services() == {service: 2}
    assert [each.revision for each in catalog.registrations()] == [7, 7]
    assert not catalog.unreadable


def test_names_with_slashes_and_go_registrations_are_parsed():
    form = format_of("own", "apps/")
    catalog = Catalog(form, None)
    catalog.load(stored(form, "team/web", one()))
    go = json.dumps({"Op": 0, "Addr": "10.0.0.9:1", "Metadata": None}).encode()
    catalog.put(KeyValue(b"apps/shop/10.0.0.9:1", go, 3, 3, 1, 0))
    assert catalog.services() == {"shop": 1, "team/web": 1}


def test_versions_and_labels():
    form = format_of("own", None)
    catalog = Catalog(form, "web")
    catalog.load(stored(form, "web", one(metadata={"version": "1.2", "zone": "a"}, weight=3)))
    (found,) = catalog.registrations()
    assert (found.version, found.shown_labels, found.instance.weight) == ("1.2", "zone=a", 3)


def test_instance_lifecycle_events():
    form = format_of("own", None)
    catalog = Catalog(form, "web")
    (first,) = stored(form, "web", one())
    (again,) = stored(form, "web", one(), lease=9)
    (heavier,) = stored(form, "web", one(weight=5), lease=9)
    (leaving,) = stored(form, "web", one(weight=5), lease=9, leaving=True)
    assert catalog.put(first).event == "registered"
    assert catalog.put(again) is None  # another process with the same id
    assert catalog.delete(first.key) is None
    assert catalog.put(heavier).event == "changed"
    assert catalog.put(leaving).event == "left"
    assert catalog.delete(leaving.key) is None
    catalog.put(first)
    assert catalog.delete(first.key).event == "vanished"
    assert not catalog.registrations()


def test_malformed_value_does_not_hide_other_instances():
    form = format_of("own", None)
    catalog = Catalog(form, None)
    catalog.load([KeyValue(b"services/web/x", b"junk", 1, 1, 1, 0), *stored(form, "web", one())])
    assert catalog.services() == {"web": 1}
    assert "not JSON" in catalog.unreadable["services/web/x"]


def test_go_zero_has_no_root():
    with pytest.raises(InvalidArgument, match="root cannot be set for go-zero"):
        format_of("go-zero", "x")
