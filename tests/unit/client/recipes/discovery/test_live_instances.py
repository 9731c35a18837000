"""Liveness tracking of service instances, event by event, without a server."""

import math

import pytest

from etcd_pinwheel import KeyValue
from etcd_pinwheel.client.recipes.discovery.instance import Instance
from etcd_pinwheel.client.recipes.discovery.layouts import GoZeroLayout, OwnLayout
from etcd_pinwheel.client.recipes.discovery.live_instances import LiveInstances
from etcd_pinwheel.client.watch.watch import EventType, WatchBatch, WatchEvent

LAYOUT = OwnLayout()
GRACE = 30.0


class Registry:
    """A fake store with one service's keys, and the LiveInstances that tracks them."""

    def __init__(self, protected_share: float = 0.5) -> None:
        self.view = LiveInstances("web", LAYOUT, protected_share, GRACE)
        self.revision = 1
        self.view.replace([], self.revision, 0.0)

    def register(self, name: str, lease: int = 1, now: float = 0.0, **how: object) -> None:
        self._write(name, lease, now, **how)

    def leave(self, name: str, lease: int = 1, now: float = 0.0) -> None:
        self._write(name, lease, now, leaving=True)
        self.expire(name, lease, now)

    def expire(self, name: str, lease: int = 1, now: float = 0.0) -> None:
        (key,) = LAYOUT.write("web", Instance(name, f"{name}:1"), lease)
        self._apply(EventType.DELETE, key, "", now)

    def _write(self, name: str, lease: int, now: float, leaving: bool = False) -> None:
        written = LAYOUT.write("web", Instance(name, f"{name}:1"), lease, leaving=leaving)
        ((key, value),) = written.items()
        self._apply(EventType.PUT, key, value, now)

    def _apply(self, kind: EventType, key: str, value: str, now: float) -> None:
        self.revision += 1
        kv = KeyValue(key.encode(), value.encode(), 1, self.revision, 1, 1)
        self.view.apply(WatchBatch(self.revision, (WatchEvent(kind, kv, None),)), now)

    @property
    def shown(self) -> str:
        """The visible IDs, with stale ones in brackets."""
        found = sorted(self.view.values.items())
        return " ".join(f"({name})" if each.stale else name for name, each in found)


def registry(*names: str) -> Registry:
    made = Registry()
    for name in names:
        made.register(name)
    return made


def test_deregistered_instance_is_removed_immediately() -> None:
    service = registry("a", "b")
    service.leave("a")
    service.leave("b")
    assert service.shown == "", "a real shutdown of all (apache/dubbo#9965)"
    assert service.view.wake_at == math.inf


def test_crashed_instance_is_removed_immediately() -> None:
    service = registry("a", "b", "c")
    service.expire("a")
    assert service.shown == "b c"


def test_mass_expiry_keeps_instances_for_the_grace_period() -> None:
    """In alibaba/nacos#4470 and apache/dubbo#9213, a fault gave callers an empty list."""
    service = registry("a", "b", "c")
    for name in "abc":
        service.expire(name, now=100.0)
    assert service.shown == "(a) (b) (c)"
    assert service.view.wake_at == 100.0 + GRACE
    service.register("b", lease=2, now=101.0)
    assert service.shown == "(a) b (c)"
    service.view.on_timer(100.0 + GRACE, synced=True)
    assert service.shown == "b", "the others had time to come back"


def test_grace_period_runs_only_while_etcd_responds() -> None:
    service = registry("a")
    service.expire("a", now=100.0)
    service.view.on_timer(100.0 + GRACE, synced=False)
    assert service.shown == "(a)"
    assert service.view.wake_at == 100.0 + 2 * GRACE
    changes = service.view.on_timer(100.0 + 2 * GRACE, synced=True)
    assert [change.kind for change in changes] == ["deleted"]
    assert service.shown == ""


def test_a_reread_also_protects_against_mass_expiry() -> None:
    service = registry("a", "b")
    changes = service.view.replace([], 1, 100.0)
    assert {change.kind for change in changes} == {"changed"}, "they are stale now"
    assert service.shown == "(a) (b)"


def test_processes_with_one_id_are_one_instance() -> None:
    """Each worker process registers separately, as in benoitc/gunicorn#3074."""
    service = registry("a")
    service.register("a", lease=2)
    service.expire("a", lease=1)
    assert service.shown == "a"
    service.leave("a", lease=2)
    assert service.shown == ""


def test_foreign_values_are_ignored() -> None:
    service = registry("a")
    service._apply(EventType.PUT, "services/web/x/1", "no JSON", 0.0)
    assert service.shown == "a"
    assert list(service.view.invalid) == ["services/web/x/1"]
    assert len(service.view.revisions) == 2
    service._apply(EventType.DELETE, "services/web/x/1", "", 0.0)
    assert not service.view.invalid


def test_the_grace_starts_again_after_an_outage() -> None:
    service = registry("a")
    service.expire("a", now=100.0)
    service.view.apply(WatchBatch(service.revision, ()), 100.0 + GRACE - 1)  # it has resumed
    service.view.on_timer(100.0 + GRACE, synced=True)
    assert service.shown == "(a)"


def test_a_key_that_switches_instances_leaves_no_stale_entry() -> None:
    view = LiveInstances("web", GoZeroLayout(), 0.5, GRACE)
    view.replace([], 1, 0.0)
    for revision, address in enumerate(["a:1", "b:1", "no address"], 2):
        kv = KeyValue(b"web/7", address.encode(), 2, revision, 1, 1)
        view.apply(WatchBatch(revision, (WatchEvent(EventType.PUT, kv, None),)), 0.0)
        shown = {"no address": {"b:1"}}.get(address, {address})
        assert view.values.keys() == shown, "the last one is taken for a crash of the only instance"
    assert list(view.invalid) == ["web/7"]


def test_the_first_read_is_not_a_change() -> None:
    view = LiveInstances("web", LAYOUT, 0.5, GRACE)
    ((key, value),) = LAYOUT.write("web", Instance("a", "a:1"), 1).items()
    assert view.replace([KeyValue(key.encode(), value.encode(), 2, 2, 1, 1)], 2, 0.0) == []
    assert list(view.values) == ["a"]


@pytest.mark.parametrize(("share", "shown"), [(0.0, "(a) b c"), (1.0, "b c")])
def test_protected_share_is_configurable(share: float, shown: str) -> None:
    service = Registry(share)
    for name in "abc":
        service.register(name)
    service.expire("a")
    assert service.shown == shown
