"""Instance lifetimes and service states, reconstructed from key versions."""

import json

import pytest

from etcd_pinwheel import KeyValue
from etcd_pinwheel.client.recipes.discovery.instance import Instance
from etcd_pinwheel.client.recipes.discovery.layouts import KratosLayout, OwnLayout
from etcd_pinwheel.client.watch.watch import EventType, WatchEvent
from etcd_pinwheel.console.screens.services.labels import columns
from etcd_pinwheel.console.screens.services.lanes import timeline
from etcd_pinwheel.console.screens.services.rows import gone, rows
from etcd_pinwheel.console.screens.services.states import dots, in_order, seen_at, title
from etcd_pinwheel.console.sources.lifetimes import Registry

LEASE = 0x694D7E1A2B3C4D5E


class Keys:
    """A registry, filled event by event; the revision is also the time."""

    def __init__(self, layout=None, name="own"):
        self.registry = Registry(name)
        self.layout = layout or OwnLayout()
        self.revision = 0
        self.kvs = {}

    def register(self, name, lease=LEASE, at=None, leaving=False, **facts):
        instance = Instance(name, f"{name}:80", **facts)
        ((key, value),) = self.layout.write("web", instance, lease, leaving=leaving).items()
        self.revision = at or self.revision + 1
        before = self.kvs.get(key)
        created = before.create_revision if before else self.revision
        kv = KeyValue(key.encode(), value.encode(), created, self.revision, 1, lease)
        self.registry.add_event(WatchEvent(EventType.PUT, kv, before))
        self.kvs[key] = kv
        return key

    def delete(self, key, at=None):
        self.revision = at or self.revision + 1
        gone = KeyValue(key.encode(), b"", 0, self.revision, 0, 0)
        self.registry.add_event(WatchEvent(EventType.DELETE, gone, self.kvs.pop(key)))

    def lifetimes(self):
        return {
            each.id: [
                (lifetime.start, lifetime.end, lifetime.end_reason if lifetime.end else "")
                for lifetime in each.lifetimes
            ]
            for each in self.registry.instances("web")
        }

    def seen(self, revision=0, now=None):
        now = now or revision or self.revision
        return seen_at(self.registry.instances("web"), revision, now, float)

    def states(self, revision=0, now=None):
        return " ".join(each.state for each in self.seen(revision, now))


def test_deregistration_differs_from_expiry():
    keys = Keys()
    stays, leaves, crashes = map(keys.register, ("a", "b", "c"))
    keys.register("b", leaving=True)
    keys.delete(leaves)
    keys.delete(crashes)
    assert keys.lifetimes() == {"a": [(1, 0, "")], "b": [(2, 4, "left")], "c": [(3, 6, "vanished")]}
    assert stays in keys.kvs


def test_processes_with_the_same_id_are_one_instance():
    keys = Keys()
    first, second = keys.register("a", lease=0xA), keys.register("a", lease=0xB)
    keys.delete(first)
    assert keys.lifetimes() == {"a": [(1, 0, "")]}
    keys.delete(second)
    keys.register("a", lease=0xC)
    assert keys.lifetimes() == {"a": [(1, 4, "vanished"), (5, 0, "")]}


def test_an_instance_that_is_ready_again_starts_a_new_lifetime():
    keys = Keys()
    keys.register("a")
    keys.register("a", leaving=True)
    keys.register("a")
    assert keys.lifetimes() == {"a": [(1, 2, "left"), (3, 0, "")]}


def test_a_format_without_a_shutdown_marker_reports_no_expiry():
    keys = Keys(KratosLayout(), "kratos")
    keys.delete(keys.register("a"))
    assert keys.lifetimes() == {"a": [(1, 2, "gone")]}


def test_other_values_and_names_break_nothing():
    registry = Registry("own")
    registry.add_kv(KeyValue(b"services/web/x/a1", b"junk", 1, 1, 1, 0xA1))
    value = json.dumps({"Op": 0, "Addr": "10.0.0.7:1"}).encode()
    registry.add_kv(KeyValue(b"services/\xff\xe2\x80\xae/10.0.0.7:1", value, 2, 2, 1, 0))
    assert list(registry.services) == ["\\xff\\u202e"]


def test_forgotten_versions_leave_no_instances():
    keys = Keys()
    keys.delete(keys.register("a"))
    keys.register("b")
    keys.registry.keep(1)
    assert keys.lifetimes() == {"b": [(3, 0, "")]}


def test_a_past_revision_shows_its_instances():
    keys = Keys()
    first = keys.register("a", metadata={"version": "1"})
    keys.register("b")
    keys.register("a", metadata={"version": "2"})
    keys.delete(first)
    assert [keys.states(at) for at in (1, 2, 3)] == ["here", "here here", "here here"]
    shown = [rows(keys.seen(at), at, float, {}, 9)["rows"][0]["labels"] for at in (1, 2, 3)]
    assert shown == [["1"], ["1"], ["2"]]


@pytest.mark.parametrize(
    ("lost", "later", "expected"),
    [
        (1, 0, "vanished here here here"),
        (3, 0, "silent silent silent here"),
        (3, 29, "silent silent silent here"),
        (3, 31, "vanished vanished vanished here"),
    ],
)
def test_mass_expiry_leaves_instances_stale_for_a_while(lost, later, expected):
    keys = Keys()
    names = [keys.register(name) for name in "abcd"]
    for name in names[:lost]:
        keys.delete(name, at=100)
    assert keys.states(now=100 + later) == expected


def test_sentences():
    keys = Keys()
    assert title("web", []) == [["services.has", "web", 0]]
    names = [keys.register(name) for name in "abcd"]
    assert title("web", keys.seen()) == [["services.has", "web", 4], ["services.fine"]]
    keys.delete(names[0], at=10)
    vanished = ["services.vanished", 1, {"revision": 10, "exactly": False}]
    assert title("web", keys.seen()) == [["services.has", "web", 3], vanished]
    assert title("web", keys.seen(now=7200))[1] == ["services.fine"]
    for name in names[1:3]:
        keys.delete(name, at=11)
    assert title("web", keys.seen()) == [["services.has", "web", 4], ["services.silent", 3]]


def test_rows():
    keys = Keys()
    for n, zone in ((10, "a"), (9, "b"), (8, "a")):
        keys.register(f"10.0.0.{n}", metadata={"zone": zone}, weight=2 if n == 9 else 1)
    found = rows(keys.seen(), 0, float, {}, 2)
    assert [(each["address"], each["share"]) for each in found["rows"]] == [
        ("10.0.0.8:80", 0.25),
        ("10.0.0.9:80", 0.5),
    ]
    assert (found["count"], found["fitting"], found["columns"][0].choices) == (3, 3, ["a", "b"])
    assert rows(keys.seen(), 0, float, {"zone": "a"}, 9)["fitting"] == 2
    assert found["rows"][0]["lease"] == f"{LEASE:x}"


def test_the_most_recently_removed_come_first():
    keys = Keys()
    for key in [keys.register(name) for name in "abc"]:
        keys.delete(key)
    found = gone(keys.seen(now=10**6), 0)
    assert [each["address"] for each in found["gone"]] == ["c:80", "b:80", "a:80"]


def test_columns_distinguish_groups():
    labels = [{"pod": str(n), "zone": "ab"[n % 2], "version": "1"} for n in range(40)]
    found = columns(labels)
    assert [(each.name, len(each.choices)) for each in found] == [
        ("pod", 0),
        ("zone", 2),
        ("version", 1),
    ]
    four = columns([each | {"team": "x"} for each in labels])
    assert [each.name for each in four] == ["team", "zone", "version"]


def test_instance_dots_are_capped():
    assert dots(["here", "here", "vanished"]) == [("here", 2), ("vanished", 1)]
    many = dots(["here"] * 999 + ["vanished"])
    assert dict(many) == {"here": 19, "vanished": 1}


def test_addresses_of_any_form_are_sorted():
    expected = ["[::1]:1", "web-2:1", "web-10:1", "²:1", "10.0.0.9:1", "10.0.0.10:1"]
    assert sorted(expected, key=in_order) == expected


def test_lanes_end_openly_where_a_lease_expired():
    keys = Keys()
    keys.register("a")
    keys.delete(keys.register("b"))
    shown = timeline(keys.registry.instances("web"), [])
    ends = [
        (each.label, each.segments[0].end, each.segments[0].ended_badly) for each in shown.lanes
    ]
    assert ends == [("a", None, False), ("b", 3, True)]
    assert [mark.text[0] for mark in shown.marks] == [
        "services.mark-vanished",
        "services.mark-came",
        "services.mark-came",
    ]
