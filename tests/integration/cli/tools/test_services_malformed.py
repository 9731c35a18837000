"""``pinwheel services`` with registrations that other applications have written badly."""

import json

from etcd_pinwheel import Client
from tests.support.malformed import EXTREME_JSON


def test_extreme_labels_are_shown_or_reported(pinwheel, etcd_member):
    with Client(etcd_member.endpoint) as etcd:
        for name, value in EXTREME_JSON.items():
            etcd.put(f"services/web/{name}/1", b'{"Addr": "a:1", "Metadata": {"a": %b}}' % value)
    table, as_json = pinwheel("services", "web"), pinwheel("services", "web", "-w", "json")
    labels = {each["id"]: each["labels"]["a"] for each in json.loads(as_json.out)}
    assert (labels["nan"], labels["1e999"], labels["surrogate"]) == ("NaN", "Infinity", "\ud800")
    for name in EXTREME_JSON:
        assert (name in labels) != (f"services/web/{name}/1" in table.err)
