"""The limits, guards and history of canary releases."""

import asyncio
import json

import pytest

from etcd_pinwheel import (
    Canary,
    CanaryEnded,
    CanaryRejected,
    InvalidArgument,
    Reach,
    SettingsConflict,
    SettingsError,
    put,
)
from etcd_pinwheel.client.aio.recipes import release_reports
from etcd_pinwheel.client.recipes.configuration.canary_history import MAX_EVENTS, outcomes
from etcd_pinwheel.client.recipes.configuration.release import Pointer
from tests.support.client.read_costs import ReadCosts
from tests.support.faults.simulated import simulated

pytestmark = simulated(size=1)

ZONE_A = {"zone": "a"}


async def with_canary(etcd, env="prod", **limits):
    """Return releases in which 1 is active and 2 is a canary."""
    releases = etcd.releases("shop", env=env)
    await releases.publish({"size": 1})
    await releases.start_trial({"size": 2}, **limits)
    return releases


async def report(etcd, name, own="shop/prod", *, inherits=(), is_old=False, **fields):
    """Store an instance's report. ``is_old`` gives it the format of version 1.1."""
    app, env = own.split("/")
    stored = {"instance": name, "releases": {}, "source": "etcd", "trouble": "", "labels": ZONE_A}
    if not is_old:
        layers = [f"{each}/{part}" for each in (*inherits, app) for part in ("default", env)]
        stored |= {"layers": layers, "rejected": {}}
    await etcd.put(f"settings/{own}/instances/{name}", json.dumps(stored | fields))


@pytest.mark.parametrize(
    ("passed", "labels", "percent"),
    [
        ({"percent": 50}, ZONE_A, 50),
        ({"labels": {"zone": "b"}}, {"zone": "b"}, 10),
        ({"labels": {}}, {}, 10),
    ],
)
async def test_widening_keeps_the_limits_that_are_not_passed(etcd, passed, labels, percent):
    releases = await with_canary(etcd, labels=ZONE_A, percent=10)
    change = await releases.widen_trial(2, **passed)
    assert await releases.trials() == (change.canary,) == (Canary(2, labels, percent),)
    with pytest.raises(InvalidArgument, match="labels or percent is required"):
        await releases.widen_trial(2)


async def test_concurrent_changes_to_different_limits_both_apply(etcd):
    releases = await with_canary(etcd, labels=ZONE_A, percent=10)
    await asyncio.gather(
        releases.widen_trial(2, percent=50), releases.widen_trial(2, labels={"zone": "b"})
    )
    assert await releases.trials() == (Canary(2, {"zone": "b"}, 50),)


@pytest.mark.parametrize("is_aborted", [True, False])
async def test_an_ended_canary_is_neither_widened_nor_promoted(etcd, is_aborted):
    releases = await with_canary(etcd)
    await (releases.end_trial(2, author="ann") if is_aborted else releases.publish({"fix": True}))
    before = await releases.state()
    why = "ann aborted it" if is_aborted else "release 3 is active"
    with pytest.raises(CanaryEnded, match=why):
        await releases.widen_trial(2, percent=50)
    with pytest.raises(CanaryEnded, match="roll back"):
        await releases.promote(2, force=True)
    assert await releases.state() == before


async def test_a_promotion_can_be_repeated_but_not_aborted(etcd):
    releases = await with_canary(etcd)
    token = (await releases.promote(2)).token
    with pytest.raises(CanaryEnded, match="use rollback with release 1"):
        await releases.end_trial(2)
    for change in (await releases.promote(2), await releases.end_trial(1)):
        assert (change.canary, change.token) == (None, token)


async def test_a_resumed_canary_gets_its_limits_and_its_priority_back(etcd):
    releases = await with_canary(etcd, labels=ZONE_A, percent=10)
    await releases.widen_trial(2, percent=20)
    await releases.start_trial({"size": 3})
    before = await releases.trials()
    await releases.end_trial(2)
    await releases.resume_trial(2)
    assert await releases.trials() == before
    with pytest.raises(SettingsError, match="it is running"):
        await releases.resume_trial(2)


@pytest.mark.parametrize("method", ["publish", "start_trial"])
async def test_a_canary_is_not_resumed_on_top_of_a_later_change(etcd, method):
    releases = await with_canary(etcd)
    await releases.end_trial(2)
    token = (await getattr(releases, method)({"fix": True})).token
    for based_on in (None, token):
        with pytest.raises(SettingsConflict, match="changed since it last ran"):
            await releases.resume_trial(2, based_on=based_on)


async def test_a_canary_that_a_hotfix_ended_is_named_and_not_resumed(etcd, logged):
    releases = await with_canary(etcd)
    assert (await releases.publish({"fix": True})).ended_trials == (Canary(2, {}, 100),)
    assert (logged[-1]["event"], logged[-1]["canaries"]) == ("settings_canaries_ended", [2])
    with pytest.raises(SettingsConflict, match=r"have changed .*release 3 is active"):
        await releases.resume_trial(2)


@pytest.mark.parametrize("is_promoted", [True, False])
async def test_undo_restores_the_values_and_canaries_in_one_transaction(etcd, is_promoted):
    releases = await with_canary(etcd, labels=ZONE_A)
    await releases.start_trial({"size": 3}, percent=30)
    await releases.start_trial({"size": 4}, percent=40)
    before = await releases.state()
    await (releases.promote(3) if is_promoted else releases.publish({"size": 5}))
    changed = await releases.state()
    revision = (await etcd.get("settings/shop/prod/current")).mod_revision

    undone = await releases.undo(changed.release.number)
    after = await releases.state()
    assert (after.values, after.trials, after.token) == (before.values, before.trials, undone.token)
    assert (await etcd.get("settings/shop/prod/current")).mod_revision == revision + 1

    await releases.undo(undone.number)
    again = await releases.state()
    assert (again.values, again.trials) == (changed.values, changed.trials)


async def test_undo_never_overwrites_a_later_change(etcd):
    releases = await with_canary(etcd)
    await releases.publish({"size": 3})
    _, undo = await asyncio.gather(
        releases.start_trial({"size": 4}), releases.undo(3), return_exceptions=True
    )
    state = await releases.state()
    running = [each.release for each in state.trials]
    if isinstance(undo, SettingsConflict):
        assert (state.values, running) == ({"size": 3}, [4])
    else:
        assert (state.values, running) == ({"size": 1}, [2, 5])
    with pytest.raises(SettingsConflict, match="not the latest change"):
        await releases.undo(3)


async def test_the_first_release_cannot_be_undone(etcd):
    releases = etcd.releases("shop")
    await releases.publish({})
    with pytest.raises(SettingsError, match="no earlier release"):
        await releases.undo(1)


CHANGES = {
    "publish": lambda it, **base: it.publish({}, **base),
    "start_trial": lambda it, **base: it.start_trial({}, **base),
    "widen_trial": lambda it, **base: it.widen_trial(2, percent=5, **base),
    "promote": lambda it, **base: it.promote(2, **base),
    "end_trial": lambda it, **base: it.end_trial(2, **base),
    "rollback": lambda it, **base: it.rollback(1, **base),
    "copy": lambda it, **base: it.copy_from("test", **base),
    "partial copy": lambda it, **base: it.copy_from("test", only="size", **base),
}


@pytest.mark.parametrize("name", CHANGES)
async def test_a_token_covers_changes_that_were_reverted(etcd, name):
    await etcd.releases("shop", env="test").publish({"size": 9})
    releases = await with_canary(etcd)
    stale = (await releases.current()).token
    await releases.end_trial(2)
    fresh = (await releases.resume_trial(2)).token
    with pytest.raises(SettingsConflict, match="release 1 is active, and canary 2 is running"):
        await CHANGES[name](releases, based_on=stale)
    result = await CHANGES[name](releases, based_on=fresh)
    assert result.token == (await releases.state()).token != fresh


async def test_a_number_covers_only_the_active_release(etcd):
    releases = await with_canary(etcd)
    assert (await releases.publish({}, based_on=1)).ended_trials
    with pytest.raises(SettingsConflict, match="is 3, not 1"):
        await releases.end_trial(2, based_on=1)


async def test_a_token_exists_before_the_first_release_and_names_its_environment(etcd):
    prod, test = (etcd.releases("shop", env=env) for env in ("prod", "test"))
    state = await prod.state()
    with pytest.raises(SettingsConflict):
        await test.publish({}, based_on=state.token)
    await prod.publish({**state.values, "size": 1}, based_on=state.token)
    for malformed in ("", "1", 1.0, state):
        with pytest.raises(InvalidArgument, match="based_on must be"):
            await prod.publish({}, based_on=malformed)


async def test_the_history_records_what_became_of_each_canary(etcd):
    releases = await with_canary(etcd)
    await releases.end_trial(2, author="ann")
    for _ in range(3):
        await releases.start_trial({})
    await releases.promote(4, author="bob")
    await releases.publish({})
    await releases.start_trial({})
    history = await releases.history()
    assert [(each.action, each.author) for each in history[-2].events] == [("aborted", "ann")]
    found = outcomes(history, Pointer(6, 7, await releases.trials()))
    assert {number: (it.kind, it.author or it.by) for number, it in found.items()} == {
        2: ("aborted", "ann"),
        3: ("ended", 4),
        4: ("promoted", "bob"),
        5: ("ended", 6),
    }


async def test_a_record_is_bounded_and_a_damaged_one_blocks_nothing(etcd):
    releases = await with_canary(etcd)
    await etcd.put("settings/shop/prod/rollouts/0000000002", '[{"action": 1}]')
    assert (await releases.history())[0].events == ()
    for _ in range(MAX_EVENTS):
        await releases.end_trial(2)
        await releases.resume_trial(2)
    assert len((await releases.history())[0].events) == MAX_EVENTS


async def test_a_reused_number_does_not_inherit_a_record(etcd):
    releases = await with_canary(etcd)
    await releases.end_trial(2)
    await etcd.delete("settings/shop/prod/", "settings/shop/prod/releases0")
    await with_canary(etcd)
    await releases.promote(2)
    assert [each.action for each in (await releases.history())[0].events] == ["promoted"]


@pytest.mark.parametrize(("env", "total"), [("prod", 3), ("default", 5)])
async def test_every_instance_that_reads_the_layer_counts(etcd, env, total, logged):
    await report(etcd, "own")
    await report(etcd, "other-zone", labels={})
    await report(etcd, "heir", "cart/prod", inherits=["shop"])
    await report(etcd, "tester", "shop/test")
    await report(etcd, "testing-heir", "web/test", inherits=["shop"])
    await report(etcd, "stranger", "mail/prod")
    for unrelated in ("settings/deploy", "settings/a/b", b"settings/\xff/prod/x"):
        await etcd.put(unrelated)
    releases = etcd.releases("shop", env=env)
    planned = await releases.reach(labels=ZONE_A)
    assert not await releases.history()
    started = await releases.start_trial({}, labels=ZONE_A)
    assert planned == started.reach == Reach(total - 1, total)
    assert logged[-1]["reach"] == f"selects {total - 1} of {total} instances"
    assert (await releases.widen_trial(1, labels={})).reach == Reach(total, total)


async def test_a_later_canary_takes_its_instances_from_an_earlier_one(etcd, logged):
    await report(etcd, "web")
    releases = await with_canary(etcd)
    await releases.start_trial({}, labels=ZONE_A)
    assert (await releases.widen_trial(2, percent=100)).reach == Reach(0, 1, selects_none=True)
    assert (logged[-2]["log_level"], logged[-2]["what"]) == ("warning", "canary 2 of shop/prod")


@pytest.mark.parametrize(
    ("own", "fields", "total", "unknown", "selects_none"),
    [
        ("cart/prod", {"releases": {"shop/default": 1}, "labels": {}}, 2, "", True),
        ("cart/prod", {}, 1, "", True),
        ("cart/test", {"trouble": "down"}, 1, "", True),
        ("cart/prod", {"trouble": "down"}, 1, "what they inherit", True),
        ("cart/prod", {"trouble": "down", "labels": {}}, 1, "what they inherit", True),
        ("shop/prod", {"labels": None}, 2, "their labels", False),
        ("shop/prod", {"releases": 7}, 1, "cannot be read", True),
    ],
)
async def test_the_count_is_unknown_if_a_report_does_not_tell(
    etcd, own, fields, total, unknown, selects_none
):
    await report(etcd, "new", labels={})
    await report(etcd, "old", own, is_old=True, **fields)
    releases = await with_canary(etcd, labels=ZONE_A)
    reach = await releases.reach(2)
    assert (reach.total, reach.selects_none) == (total, selects_none)
    assert reach.unknown.endswith(unknown)
    assert ("unknown" in str(reach)) == bool(unknown)
    assert "new" in [each.instance for each in await releases.users()]
    await releases.promote(2)


async def test_an_old_instance_may_inherit_a_layer_without_an_active_release(etcd):
    await report(etcd, "old", "cart/prod", is_old=True)
    assert (await etcd.releases("shop", env="prod").reach()).unknown


@pytest.mark.parametrize(
    ("fields", "is_refused"),
    [
        ({"trouble": "bad", "rejected": {"shop/prod": 2}}, True),
        (
            {
                "own": "cart/prod",
                "inherits": ["shop"],
                "trouble": "bad",
                "rejected": {"shop/prod": 2},
            },
            True,
        ),
        ({"trouble": "bad", "rejected": {"shop/prod": 2}, "labels": {}}, False),
        ({"trouble": "bad", "rejected": {"shop/prod": 1}}, False),
        ({"trouble": "a callback failed", "releases": {"shop/prod": 2}}, False),
        ({"is_old": True, "trouble": "bad", "releases": {"shop/prod": 1}}, True),
        ({"is_old": True, "trouble": "disk full", "releases": {"shop/prod": 2}}, False),
    ],
)
async def test_promote_refuses_a_release_that_a_selected_instance_rejected(
    etcd, fields, is_refused
):
    await etcd.put("settings/shop/prod/instances/0", "not a report")
    await report(etcd, "web", **fields)
    releases = await with_canary(etcd, labels=ZONE_A)
    if is_refused:
        with pytest.raises(CanaryRejected, match=r"(?s)1 of 1 .*: web.* reports: bad;.*force=True"):
            await releases.promote(2)
    await releases.promote(2, force=is_refused)
    assert (await releases.current()).number == 2


@pytest.mark.parametrize(
    ("granted", "env"), [("shop/", "prod"), ("shop/", "default"), ("shop/default/", "default")]
)
async def test_a_publisher_with_few_permissions_acts_on_what_it_can_see(
    connect, direct, granted, env
):
    own = "shop/prod" if granted == "shop/" else "shop/default"
    await report(direct, "web", own, rejected={f"shop/{env}": 2})
    await direct.auth.add_role("app")
    await direct.auth.grant_permission("app", f"settings/{granted}", prefix=True, write=False)
    for prefix in (f"settings/shop/{env}/", direct.config.exactly_once_prefix):
        await direct.auth.grant_permission("app", prefix, prefix=True)
    for name in ("root", "app"):
        await direct.auth.add_user(name, "secret")
        await direct.auth.grant_role(name, name)
    await direct.auth.enable()

    releases = await with_canary(connect(username="app", password="secret"), env)
    await releases.end_trial(2)
    reach = (await releases.resume_trial(2)).reach
    assert "unknown number of instances (1 of 1 known; no permission" in str(reach)
    with pytest.raises(CanaryRejected):
        await releases.promote(2)
    assert (await releases.promote(2, force=True)).reach == reach
    await releases.undo(2)


async def test_counting_is_bounded_and_skips_the_releases(connect, direct, monkeypatch):
    monkeypatch.setattr(release_reports, "PAGE_SIZE", 2)
    for number in range(5):
        await report(direct, f"web-{number}")
    for _ in range(20):
        await direct.releases("cart", env="prod").publish({})
    releases = connect(interceptors=[costs := ReadCosts()]).releases("shop", env="prod")
    assert await releases.reach() == Reach(5, 5)
    assert sum(costs.loaded) < 20
    monkeypatch.setattr(release_reports, "MAX_READS", 4)
    assert "(5 of 5 known; the search of 'settings/' stopped" in str(await releases.reach())


BASE = {"db": {"pool": 10}, "old": 1}


@pytest.mark.parametrize(
    ("first", "second", "lost"),
    [
        (BASE | {"db": {"pool": 50}}, BASE | {"flag": True}, "db.pool"),
        (BASE | {"db": {"pool": 50}}, BASE | {"db": {"pool": 60}}, "db.pool"),
        (BASE | {"db": {"pool": 50}}, BASE | {"db": None}, "db"),
        (BASE | {"old": True}, BASE, "old"),
        ({"db": BASE["db"]}, BASE, "old"),
        (BASE | {"new": {"a": 1}}, BASE, "new"),
        (BASE | {"new": {"a": 1}}, BASE | {"new": {"a": 1, "b": 2}}, ""),
        (BASE | {"db": {"pool": 50}}, {"db": {"pool": 50, "tls": True}}, ""),
        (BASE, {}, ""),
    ],
)
async def test_a_promotion_does_not_discard_an_earlier_one(etcd, first, second, lost):
    releases = etcd.releases("shop")
    await releases.publish(BASE)
    for values in (first, second):
        await releases.start_trial(values)
    await releases.promote(2)
    if lost:
        with pytest.raises(CanaryRejected, match=f"started: {lost}; start a new canary"):
            await releases.promote(3)
    await releases.promote(3, force=bool(lost))
    assert (await releases.current()).values == second


async def test_an_outdated_canary_can_be_narrowed_but_not_widened(etcd):
    releases = etcd.releases("shop")
    await releases.publish({"size": 1})
    await releases.start_trial({"size": 2})
    await releases.start_trial({"size": 1, "new": True}, labels={"zone": "a"}, percent=50)
    await releases.promote(2)
    for limits in ({"percent": 60}, {"labels": {}}, {"labels": {"zone": "b"}}):
        with pytest.raises(SettingsError, match="since its canary started: size;"):
            await releases.widen_trial(3, **limits)
    await releases.widen_trial(3, labels={"zone": "a", "rack": "1"}, percent=10)
    assert (await releases.widen_trial(3, percent=100, force=True)).canary.percent == 100


async def test_an_instance_that_lost_a_layer_rejects_a_canary(etcd):
    await etcd.releases("shop").publish({})
    releases = etcd.releases("shop", env="prod")
    await releases.publish({"size": 1})
    async with etcd.settings("shop", env="prod"):
        await etcd.delete_prefix("settings/shop/default/")
        await releases.start_trial({"size": 2})
        await asyncio.sleep(2)
        with pytest.raises(CanaryRejected, match="have disappeared"):
            await releases.promote(2)


async def test_a_canary_without_a_recorded_base_is_promoted(etcd):
    releases = await with_canary(etcd)
    await releases.start_trial({"size": 3})
    await etcd.put("settings/shop/prod/releases/0000000003", '{"values": {"size": 3}}')
    await releases.promote(2)
    await releases.promote(3)


async def rewrite_keys(etcd):
    """Give all keys one revision, as a mirror to another cluster does."""
    found = await etcd.range("settings/", prefix=True)
    await etcd.txn().then(*(put(kv.key, kv.value) for kv in found)).commit()


async def test_copied_keys_keep_the_guards_of_resume_and_undo(etcd):
    releases = await with_canary(etcd)
    await releases.promote(2)
    await releases.end_trial((await releases.start_trial({"size": 3})).number)
    await releases.publish({"size": 4})
    await releases.start_trial({"size": 5})
    await rewrite_keys(etcd)
    for change, number in ((releases.resume_trial, 3), (releases.undo, 2), (releases.undo, 4)):
        with pytest.raises(SettingsConflict):
            await change(number)


async def test_undo_of_copied_keys_keeps_a_later_canary(etcd):
    releases = await with_canary(etcd)
    await releases.end_trial((await releases.start_trial({"size": 3})).number)
    await releases.resume_trial(3)
    await releases.promote(2)
    await rewrite_keys(etcd)
    await releases.undo(2)
    assert [each.release for each in await releases.trials()] == [2, 3]
