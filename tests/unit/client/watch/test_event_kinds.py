"""The properties that tell the kinds of watch events apart."""

import pytest

from etcd_pinwheel.client.watch.watch import to_events
from etcd_pinwheel.protos.mvccpb import Event, KeyValue


@pytest.mark.parametrize(
    ("kind", "created_at", "expected"),
    [
        (Event.PUT, 7, (True, True, False)),
        (Event.PUT, 3, (True, False, False)),
        (Event.DELETE, 0, (False, False, True)),
    ],
)
def test_event_kinds(kind, created_at, expected):
    kv = KeyValue(key=b"k", create_revision=created_at, mod_revision=7)
    [event] = to_events([Event(type=kind, kv=kv)], has_prev_kv=True)
    assert (event.is_put, event.is_create, event.is_delete) == expected
