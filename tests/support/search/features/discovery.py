"""Service discovery and dynamic configuration."""

import asyncio
import json
from contextlib import suppress

from etcd_pinwheel import SettingsError

from ..limits import DETECTION_SECONDS
from .rounds import TTL_SECONDS, checks, feature, states

CANARY_LABELS = {"zone": "unused"}
"""No instance has these labels, so none may get a canary release."""
_GRACE_SECONDS = 30
_RELEASES = b"settings/shop/default/releases/"
_POINTER = b"settings/shop/default/current"


async def _sample(this, read):
    """Note a view's contents every second, with the previous sample."""
    previous = None
    while True:
        # A view reloads after a restore, so it is checked again after the recovery
        if this.start <= this.world.record.recovered_at < this.world.now:
            this.start, previous = this.world.now, None
        this.note((previous, current := read()))
        previous = current
        await asyncio.sleep(1)


def _possible_states(record, note, prefix):
    """Return the states that a view may show. It may lag until the recovery and in the drill."""
    history = states(record, note, prefix)
    if note.start > record.recovered_at and note.end < record.finished_at:
        return history.between(note.end - DETECTION_SECONDS, note.end)
    return history.between(end=note.end)


@feature(pause_seconds=2)
async def instance(etcd, this):
    async with etcd.register("web", "10.0.0.9:80", id=this.id, ttl=TTL_SECONDS, drain=0):
        this.note()
        await asyncio.sleep(this.random.uniform(1, 10))


@feature()
async def service_watcher(etcd, this):
    async with etcd.services("web") as web:
        await _sample(this, lambda: sorted(each.id for each in web.instances if not each.stale))


@checks("safety.services", service_watcher)
def _instances_are_registered(record, note):
    possible = map(_instances, _possible_states(record, note, b"services/web/"))
    return _view_problem(note, list(possible))


def _instances(state):
    keys = [key for key, each in state.values.items() if b'"leaving"' not in each.value]
    return sorted({key.decode().split("/")[2] for key in keys})


@feature(apps=1, pause_seconds=6)
async def mass_expiry(etcd, this):
    """Remove a service's only instance without deregistering it."""
    await etcd.put(key := f"services/{this.id}/only/1", '{"Op": 0, "Addr": "10.0.0.9:80"}')
    async with etcd.services(this.id, grace=_GRACE_SECONDS) as service:
        await etcd.delete(key)
        await service.sync()
        this.note(len(service.instances))


@checks("safety.grace", mass_expiry)
def _instances_are_kept_for_the_grace_period(_, note):
    return not note.subject and note.end < note.start + _GRACE_SECONDS and "dropped every instance"


@feature(pause_seconds=4)
async def publisher(etcd, this):
    await asyncio.sleep(-this.world.now % 2)  # collide with the other application
    values = {"host": this.id, "pool": this.random.randrange(100)}
    release = await etcd.releases("shop").publish(values, author=this.app.name)
    this.note((release.number, values))
    if this.random.random() < 0.3:
        with suppress(SettingsError):  # a restore may have removed every release
            options = {"labels": CANARY_LABELS, "percent": 100, "author": this.app.name}
            await etcd.releases("shop").start_trial({"canary": this.id}, **options)


@checks("safety.publish", publisher)
def _release_is_stored_once(record, note):
    number, values = note.subject
    releases = _releases(record, note)
    numbers = [each for each in releases if releases[each] == values]
    return numbers != [number] and f"release {number} is stored as {numbers}"


@feature()
async def settings(etcd, this):
    async with etcd.settings("shop", instance=this.app.name) as live:
        await _sample(this, lambda: dict(live.current))


@checks("safety.settings", settings)
def _settings_are_an_active_release(record, note):
    releases, history = _releases(record, note), _possible_states(record, note, _POINTER)
    pointers = [each.values.get(_POINTER) for each in history]
    if None in pointers and record.ledger.was_restored():
        return None  # an instance keeps its settings if the releases disappear
    possible = [releases.get(each and json.loads(each.value)["release"], {}) for each in pointers]
    return _view_problem(note, possible)


def _releases(record, note):
    stored = states(record, note, _RELEASES).last.values
    return {
        int(key.removeprefix(_RELEASES)): json.loads(each.value)["values"]
        for key, each in stored.items()
    }


def _view_problem(note, possible):
    """Describe a sample that is not a possible state, or is older than the previous sample."""
    previous, current = note.subject
    first = possible.index(previous) if previous in possible else 0
    return current not in possible[first:] and f"shows {current}, not {possible[-1]}"
