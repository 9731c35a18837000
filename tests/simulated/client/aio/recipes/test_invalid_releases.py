"""Instances that start while the current release is invalid."""

import asyncio
from dataclasses import dataclass

import pytest

from etcd_pinwheel import InvalidArgument, PermissionDenied, SettingsError, Txn, put
from etcd_pinwheel.client.aio.recipes.release_search import MAX_READS
from etcd_pinwheel.client.aio.recipes.settings import INVALID_RETRY_SECONDS
from etcd_pinwheel.client.recipes.configuration.release import Canary, Layer, Pointer, Release
from tests.support.client.read_costs import ReadCosts
from tests.support.faults.simulated import PROMPT, raises_after, simulated, until

pytestmark = simulated(size=1)

TYPO = "2O"
REPORTED = 2.0
"""Seconds until an instance has written its first report."""
ORIGINAL_ERROR = r"^settings of shop/prod: size: [^;]*; no cache file is configured$"


@dataclass(frozen=True)
class Settings:
    size: int = 5
    workers: int = 0


def settings(etcd, **options):
    options = {"start_on_last_valid": True, "instance": "web", "labels": {"zone": "a"}} | options
    return etcd.settings("shop", Settings, env="prod", **options)


async def play(etcd, steps):
    """Apply steps such as ``publish 10``. ``default`` publishes ``workers`` in that environment."""
    prod = etcd.releases("shop", env="prod")
    for step in steps.split(", "):
        verb, value = step.split()
        if verb.startswith("old-"):
            await play_without_records(etcd, verb.removeprefix("old-"), value)
        elif verb == "publish":
            await prod.publish({"size": value})
        elif verb == "default":
            await etcd.releases("shop").publish({"workers": value})
        elif verb.startswith("canary"):
            await prod.start_trial({"size": value}, labels={"zone": verb[-1]})
        elif verb == "delete":
            await etcd.delete(f"settings/shop/prod/releases/{int(value):010}")
        else:
            await getattr(prod, verb)(int(value))
        await asyncio.sleep(PROMPT)


async def play_without_records(etcd, verb, value):
    """Write what version 1.1 writes."""
    layer = Layer("shop", "prod")
    stored = await etcd.get(layer.pointer)
    pointer, txn = Pointer.from_json(stored.value if stored else None), Txn()
    if verb == "end_trial":
        moved = pointer.end_trial(int(value))
    elif verb == "promote":
        moved = pointer.publish(int(value))
    else:
        number = pointer.latest + 1
        canary = Canary(number, {"zone": "a"}, 100)
        moved = pointer.publish(number) if verb == "publish" else pointer.start_trial(canary)
        release = Release.new(number, {"size": value}, "", "", pointer.trials_until(moved))
        txn = txn.then(put(layer.release(number), release.to_json()))
    await etcd.commit(txn.then(put(layer.pointer, moved.to_json())))


async def compact(etcd):
    await etcd.put("x")
    await etcd.compact((await etcd.range("x")).revision)


HISTORIES = {
    "publish 11, publish 2O, publish 3O": "rollback shop 2 --env prod",
    "publish 11, rollback 1, publish 2O": "rollback shop 3 --env prod",
    "canary-b 11, publish 12, undo 3, promote 2, publish 2O": "rollback shop 2 --env prod",
    "canary-b 11, publish 2O": "rollback shop 1 --env prod",
    "canary-a 11, end_trial 2, publish 2O": "rollback shop 1 --env prod",
    "canary-b 11, promote 2, publish 2O": "rollback shop 2 --env prod",
    "publish 2O, canary-b 11": "rollback shop 1 --env prod",
    "publish 2O, canary-a 3O": "rollback shop 1 --env prod",
    "canary-a 2O": "end-trial shop 2 --env prod",
    "canary-a 11, default 2O": "rollback shop 1",
    "default 2O, publish 11": "rollback shop 1",
    "default 2O, publish 2O": "rollback shop 1 && pinwheel settings rollback shop 1 --env prod",
}
"""The steps that follow a valid release in each environment, and the command that repairs them."""


@pytest.mark.sampled
@pytest.mark.parametrize("is_compacted", [False, True])
@pytest.mark.parametrize("steps", HISTORIES)
async def test_a_new_instance_gets_what_a_running_one_kept(etcd, steps, is_compacted):
    await play(etcd, "default 1, publish 10")
    async with settings(etcd, report=False) as running:
        await play(etcd, steps)
        if is_compacted:
            await compact(etcd)
        async with settings(etcd) as new:
            for name in ("current", "releases", "source", "last_error"):
                assert getattr(new, name) == getattr(running, name)
        with pytest.raises(SettingsError) as caught:
            await settings(etcd, start_on_last_valid=False).open()
        assert str(caught.value).endswith(f"run: pinwheel settings {HISTORIES[steps]}")


@pytest.mark.parametrize("is_compacted", [False, True])
@pytest.mark.parametrize(
    "steps",
    [
        "publish 11, publish 2O, delete 2",
        "canary-a 11, publish 2O",
        "canary-b 11, canary-a 2O",
        "publish 2O, delete 2",
    ],
)
async def test_deleted_releases_and_canaries_are_skipped(etcd, steps, is_compacted):
    await play(etcd, f"publish 10, {steps}")
    if is_compacted:
        await compact(etcd)
    async with settings(etcd) as new:
        assert new.current.size == 10


@pytest.mark.parametrize("is_compacted", [False, True])
@pytest.mark.parametrize(
    "steps",
    [
        "publish 10, canary-a 11, end_trial 2, publish 2O",
        "publish 10, canary-a 11, end_trial 2, old-publish 2O",
        "publish 10, canary-a 11, old-end_trial 2, old-publish 2O",
        "publish 10, old-canary 11, old-end_trial 2, old-publish 2O",
        "publish 10, canary-a 11, end_trial 2, publish 2O, publish 2O, delete 3",
        "publish 9, canary-a 10, promote 2, canary-a 11, end_trial 3, old-publish 2O",
        "publish 10, canary-a 11, promote 2, undo 2, end_trial 2, publish 2O, delete 3",
        "old-publish 10, old-canary 11, old-end_trial 2, publish 2O",
        "old-publish 10, canary-a 11, end_trial 2, old-publish 2O",
        "old-publish 9, old-canary 10, promote 2, old-publish 2O",
        "old-publish 10, old-canary 11, old-publish 2O",
        "old-publish 9, old-publish 10, old-publish 2O",
        "publish 9, canary-a 10, end_trial 2, old-promote 2, publish 2O",
    ],
)
async def test_an_instance_never_starts_on_an_aborted_canary(etcd, steps, is_compacted):
    await play(etcd, steps)
    if is_compacted:
        await compact(etcd)
    async with settings(etcd) as new:
        assert new.current.size == 10


@pytest.mark.parametrize(
    "steps",
    [
        "old-publish 10, old-canary 11, old-end_trial 2, old-publish 2O",
        "old-publish 10, old-canary 11, old-publish 12, old-publish 2O, delete 3",
    ],
)
async def test_a_release_that_may_have_been_a_canary_is_not_used(etcd, steps):
    await play(etcd, steps)
    await compact(etcd)
    with pytest.raises(SettingsError, match=ORIGINAL_ERROR):
        await settings(etcd).open()


async def test_the_instance_warns_reports_and_follows_later_releases(etcd, logged):
    await play(etcd, "publish 10, publish 2O")
    async with settings(etcd) as new:
        (warning,) = [each for each in logged if each["event"] == "settings_fallback"]
        assert "the newest valid release is 1 of shop/prod" in warning["reason"]
        (user,) = await until(etcd.releases("shop", env="prod").users, REPORTED)
        assert (user.releases, user.trouble[:5]) == ({"shop/prod": 1}, "size:")
        await play(etcd, "publish 3O")
        assert new.current.size == 10
        await play(etcd, "publish 30")
        assert (new.current.size, new.last_error) == (30, "")


async def test_the_history_replaces_an_older_cache_file(etcd, tmp_path):
    path = tmp_path / "cache.json"
    await play(etcd, "publish 10")
    async with settings(etcd, cache_file=path):
        pass
    await play(etcd, "publish 11, publish 2O")
    for use_history, expected in [
        (False, (10, "copy")),
        (True, (11, "etcd")),
        (False, (11, "copy")),
    ]:
        async with settings(etcd, cache_file=path, start_on_last_valid=use_history) as new:
            assert (new.current.size, new.source) == expected
    await play(etcd, "delete 1, delete 2")
    async with settings(etcd, cache_file=path) as new:
        assert (new.current.size, new.source) == (11, "copy")


async def test_secrets_are_resolved_once_and_retried_later(etcd):
    known, asked = {"old": 10}, []

    def resolve(name):
        asked.append(name)
        return known[name]

    await play(etcd, "publish secret://old, publish secret://new, publish secret://new")
    async with settings(etcd, resolve=resolve) as new:
        assert (new.current.size, asked) == (10, ["new", "old"])
        known["new"] = 20
        await new.wait_for(lambda now: now.size == 20, timeout=INVALID_RETRY_SECONDS + PROMPT)


@pytest.mark.parametrize("use_history", [False, True])
@pytest.mark.parametrize("steps", ["publish 2O", "default 1, canary-b 10, publish 2O"])
async def test_without_a_valid_release_the_error_is_unchanged(etcd, steps, use_history):
    await play(etcd, steps)
    with pytest.raises(SettingsError, match=ORIGINAL_ERROR):
        await settings(etcd, start_on_last_valid=use_history).open()


async def test_an_environment_with_only_an_invalid_canary_does_not_fall_back_to_default(etcd):
    await play(etcd, "default 1, canary-a 2O")
    with pytest.raises(SettingsError, match=ORIGINAL_ERROR):
        await settings(etcd).open()


@pytest.mark.parametrize("use_history", [False, True])
async def test_an_unreachable_history_leaves_the_error_unchanged(
    cluster, connect, direct, use_history
):
    def resolve(name):
        cluster.isolate(cluster.app)
        return TYPO

    await play(direct, "publish 10, publish secret://size")
    new = settings(connect(timeout=2), resolve=resolve, start_on_last_valid=use_history)
    with raises_after(2, SettingsError, match=ORIGINAL_ERROR) as caught:
        await new.open()
    assert (type(caught.value), vars(caught.value)) == (SettingsError, {})
    assert caught.value.__cause__ is None


@pytest.mark.parametrize("use_history", [False, True])
async def test_a_forbidden_history_leaves_the_error_unchanged(connect, direct, use_history):
    await play(direct, "publish 10, publish 2O")
    await direct.auth.add_role("app")
    for key in ("default/current", "prod/current", "prod/releases/0000000002"):
        await direct.auth.grant_permission("app", f"settings/shop/{key}", write=False)
    for name in ("root", "app"):
        await direct.auth.add_user(name, "secret")
        await direct.auth.grant_role(name, name)
    await direct.auth.enable()
    etcd = connect(username="app", password="secret")
    with pytest.raises(PermissionDenied):
        await etcd.releases("shop", env="prod").get(1)
    with pytest.raises(SettingsError, match=ORIGINAL_ERROR):
        await settings(etcd, start_on_last_valid=use_history).open()


@pytest.mark.parametrize("is_compacted", [False, True])
async def test_the_cost_does_not_grow_with_the_history(connect, direct, is_compacted):
    etcd = connect(interceptors=[costs := ReadCosts()])
    startup_reads = 3
    await play(direct, ", ".join(["publish 2O"] * (MAX_READS + 10)))
    if is_compacted:
        await compact(direct)
    with pytest.raises(SettingsError, match=ORIGINAL_ERROR):
        await settings(etcd).open()
    assert sum(costs.loaded) <= startup_reads + MAX_READS
    await play(direct, "publish 10, publish 2O")
    costs.reads.clear()
    async with settings(etcd):
        assert len(costs.reads) == startup_reads + 5


async def test_the_option_must_be_a_boolean(etcd):
    with pytest.raises(InvalidArgument, match="start_on_last_valid"):
        settings(etcd, start_on_last_valid="no")


@pytest.mark.parametrize("is_compacted", [False, True])
@pytest.mark.parametrize(
    ("steps", "is_usable"),
    [
        ("publish 2O", False),
        ("old-publish 2O", False),
        ("old-end_trial 2, publish 2O", False),
        ("end_trial 2, publish 2O, delete 2", False),
        ("promote 2, undo 2, end_trial 2, publish 2O", False),
        ("canary-a 2O", True),
        ("promote 2, old-publish 2O", True),
        ("old-promote 2, publish 2O", True),
        ("end_trial 2, old-promote 2, publish 2O", True),
    ],
)
async def test_a_cached_canary_must_be_running_or_promoted(
    etcd, tmp_path, steps, is_usable, is_compacted
):
    options = {"cache_file": tmp_path / "cache.json", "start_on_last_valid": False}
    await play(etcd, "publish 10, canary-a 11")
    async with settings(etcd, **options):
        pass
    await play(etcd, steps)
    if is_compacted:
        await compact(etcd)
    if is_usable:
        async with settings(etcd, **options) as new:
            assert (new.current.size, new.source) == (11, "copy")
    else:
        with pytest.raises(SettingsError, match="2 of shop/prod is a canary that has ended"):
            await settings(etcd, **options).open()
