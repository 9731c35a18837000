"""Dynamic configuration: live settings, releases and canaries."""

import json
from dataclasses import dataclass
from datetime import date

import pytest

from etcd_pinwheel import Difference, InvalidArgument, SettingsError, WaitTimedOut
from tests.support.contract import BRIEF, DEADLINE
from tests.support.waiting import eventually


@dataclass
class Pool:
    size: int
    name: str


def wait_for_size(settings, size):
    settings.wait_for(lambda current: current.size == size, timeout=DEADLINE)


def test_publish_and_history(etcd):
    releases = etcd.releases("app")
    assert releases.current() is None
    first = releases.publish({"size": 1}, author="ann", comment="initial")
    second = releases.publish({"size": 2}, based_on=first.number)
    assert (first.values, first.author, first.comment) == ({"size": 1}, "ann", "initial")
    assert (releases.get(first.number), releases.current()) == (first, second)
    assert releases.history() == (second, first)
    assert releases.history(limit=1) == (second,)
    assert releases.diff(first.number, second.number) == (Difference("size", 1, 2),)


def test_rollback(etcd):
    releases = etcd.releases("app")
    first = releases.publish({"size": 1})
    releases.publish({"size": 2})
    release = releases.rollback(first.number, author="bob", comment="undo")
    assert (release.values, release.author, release.comment) == ({"size": 1}, "bob", "undo")
    assert releases.current() == release


def test_copy_and_diff_across_environments(etcd):
    staging, prod = (etcd.releases("app", env=env) for env in ("staging", "prod"))
    with pytest.raises(SettingsError, match="app/staging has no active release"):
        prod.copy_from("staging")
    first = prod.publish({"size": 50})
    staging.publish({"size": 1})
    staging.publish({"size": 2})
    staging.start_trial({"size": 3})
    assert prod.diff(after_env="staging") == (Difference("size", 50, 2),)
    assert prod.diff(1, 1, before_env="staging") == (Difference("size", 1, 50),)
    copied = prod.copy_from("staging", based_on=first.number)
    assert (copied.values, copied.comment) == ({"size": 2}, "copied from staging release 2")
    assert prod.history() == (copied, first)
    assert prod.copy_from("staging", 1, author="ann", comment="why").values == {"size": 1}
    with pytest.raises(SettingsError, match="validation failed for environment 'prod'"):
        etcd.releases("app", Pool, env="prod").copy_from("staging")
    with pytest.raises(InvalidArgument, match="must differ"):
        prod.copy_from("prod")


def test_a_release_is_never_overwritten(etcd):
    prod = etcd.releases("app", env="prod")
    earlier = [prod.publish({"size": size}) for size in (1, 2)]
    etcd.releases("app", env="staging").publish({"size": 3})
    etcd.put("settings/app/prod/current", '{"release": 1, "latest": 1}')
    assert prod.copy_from("staging").number == 3
    etcd.delete("settings/app/prod/current")
    assert prod.publish({"size": 4}).number == 4
    assert [prod.get(1), prod.get(2)] == earlier


def test_without_a_model_no_other_environment_is_read(etcd):
    etcd.put("settings/app/default/current", "unreadable")
    assert etcd.releases("app", env="prod").publish({"size": 1}).number == 1
    with pytest.raises(SettingsError, match="cannot be read"):
        etcd.releases("app", Pool, env="prod").publish({"size": 2})


def test_the_history_ignores_other_keys(etcd):
    release = etcd.releases("app").publish({"size": 1})
    for name in ("backup", "9" * 5000):
        etcd.put(f"settings/app/default/releases/{name}", "{}")
    assert etcd.releases("app").history() == (release,)


def test_values_are_validated_as_readers_get_them(etcd):
    etcd.releases("app", Pool).publish({"size": 1, "name": date(2026, 1, 31)})
    with etcd.settings("app", Pool) as settings:
        assert settings.current.name == "2026-01-31"


def test_a_reader_keeps_its_settings_if_a_release_is_too_deep(etcd):
    def store(number, depth):
        values = '{"a":' * depth + "1" + "}" * depth
        etcd.put(f"settings/app/default/releases/{number:010}", f'{{"values": {values}}}')
        etcd.put("settings/app/default/current", f'{{"release": {number}, "latest": {number}}}')
        return values

    readable = json.loads(store(1, 250))  # Earlier versions published this.
    with pytest.raises(InvalidArgument, match="limit of 100 levels"):
        etcd.releases("app").publish(readable)
    with etcd.settings("app") as settings:
        for number, depth in ((2, 400), (3, 100_000)):
            store(number, depth)
            problem = f"release {number} cannot be read: nesting exceeds the limit of 250 levels"
            eventually(lambda problem=problem: settings.last_error == problem)
            assert (list(settings.current), settings.releases) == (["a"], {"app/default": 1})
        etcd.releases("app").publish({"size": 4})
        settings.wait_for(lambda current: "size" in current, timeout=DEADLINE)


def test_outdated_based_on_is_rejected(etcd):
    releases = etcd.releases("app")
    outdated = releases.publish({"size": 1}).number
    current = releases.publish({"size": 2})
    for change, argument in [
        (releases.publish, {"size": 3}),
        (releases.start_trial, {"size": 3}),
        (releases.promote, outdated),
        (releases.rollback, outdated),
    ]:
        with pytest.raises(SettingsError):
            change(argument, based_on=outdated)
    assert releases.current() == current


def test_publish_validates_the_merged_settings(etcd):
    etcd.releases("base").publish({"name": "inherited"})
    with pytest.raises(SettingsError):
        etcd.releases("a", Pool).publish({"size": 1})
    etcd.releases("b", Pool, defaults={"name": "default"}).publish({"size": 1})
    etcd.releases("c", Pool, inherits="base").publish({"size": 1})


def test_settings_follow_releases(etcd):
    releases, sizes = etcd.releases("app"), []
    releases.publish({"size": 1, "name": "a"})
    settings = etcd.settings("app", Pool)
    settings.on_change("size")(sizes.append)
    settings.open()
    assert (settings.current, settings.source) == (Pool(1, "a"), "etcd")
    with pytest.raises(WaitTimedOut):
        settings.wait_for(lambda current: current.size == 2, timeout=BRIEF)
    releases.publish({"size": 2, "name": "a"})
    wait_for_size(settings, 2)
    eventually(lambda: 2 in sizes)
    settings.close()


def test_layers_and_secrets(etcd):
    etcd.releases("base").publish({"b": "base", "c": "base"})
    etcd.releases("app").publish({"c": "app", "d": "app"})
    etcd.releases("app", env="prod").publish({"d": "prod", "e": "secret://token"})
    options = {"inherits": "base", "defaults": {"a": "default", "b": "default"}}
    with etcd.settings("app", env="prod", resolve=str.upper, **options) as settings:
        expected = {"a": "default", "b": "base", "c": "app", "d": "prod", "e": "TOKEN"}
        assert dict(settings.current) == expected
    assert etcd.releases("app").current().values["d"] == "app"


def test_check_interval_polls_without_a_change(connect, server):
    etcd = connect([server.endpoint], balancer="round_robin")  # This policy sends no probes.
    etcd.releases("app").publish({"size": 1})
    with etcd.settings("app", check_interval=0.02, report=False):
        calls = etcd.endpoints[server.client_url].calls
        eventually(lambda: etcd.endpoints[server.client_url].calls > calls + 10)


def test_canary(etcd):
    releases, labels = etcd.releases("app"), {"zone": "x"}
    releases.publish({"size": 1})
    with etcd.settings("app", labels=labels) as canary, etcd.settings("app") as other:
        release = releases.start_trial({"size": 2}, labels=labels, author="ann", comment="try")
        assert (release.author, release.comment) == ("ann", "try")
        wait_for_size(canary, 2)
        assert [trial.labels for trial in releases.trials()] == [labels]
        assert other.current.size == 1
        releases.promote(release.number)
        wait_for_size(other, 2)
    assert releases.trials() == ()


def test_widen_and_end_a_canary(etcd):
    releases = etcd.releases("app")
    stable = releases.publish({"size": 1})
    number = releases.start_trial({"size": 2}, percent=10).number
    assert [(trial.release, trial.percent) for trial in releases.trials()] == [(number, 10)]
    releases.widen_trial(number, labels={"zone": "x"}, percent=50)
    assert [(trial.labels, trial.percent) for trial in releases.trials()] == [({"zone": "x"}, 50)]
    releases.end_trial(number)
    assert (releases.trials(), releases.current()) == ((), stable)


def test_resume_a_canary_and_undo_a_hotfix(etcd):
    releases = etcd.releases("app")
    releases.publish({"size": 1})
    number = releases.start_trial({"size": 2}, percent=10).number
    releases.resume_trial(number, based_on=releases.end_trial(number).token)
    before = releases.state()
    releases.undo(releases.publish({"size": 3}, based_on=before.token).number)
    assert (releases.state().values, releases.trials()) == ({"size": 1}, before.trials)
    assert str(releases.reach(number)) == "selects 0 of 0 instances"


@pytest.fixture
def early_reports(monkeypatch):
    for api in ("aio", "sync"):
        name = f"etcd_pinwheel.client.{api}.recipes.settings.REPORT_AFTER_SECONDS"
        monkeypatch.setattr(name, 0.01)


@pytest.mark.usefixtures("early_reports")
def test_users(etcd):
    releases = etcd.releases("app")
    number = releases.publish({"size": 1}).number
    with etcd.settings("app", instance="hidden", report=False), etcd.settings("app", instance="a"):
        eventually(lambda: "a" in [user.instance for user in releases.users()])
        (user,) = releases.users()
        assert user.releases == {"app/default": number}


@pytest.mark.usefixtures("early_reports")
def test_an_instance_reports_its_labels(etcd):
    etcd.releases("app").publish({"size": 1})
    with etcd.settings("app", labels={"zone": "东", "shard": 7}):
        prefix = "settings/app/default/instances/"
        eventually(lambda: etcd.range(prefix, prefix=True).kvs)
        (report,) = etcd.range(prefix, prefix=True)
        assert json.loads(report.value)["labels"] == {"zone": "东", "shard": "7"}


def test_cache_file(etcd, connect, proxy, tmp_path):
    path = tmp_path / "settings.json"
    etcd.releases("app").publish({"size": 1})
    with etcd.settings("app", cache_file=path):
        eventually(path.exists)
    proxy.refuse()
    offline = connect([proxy.endpoint], timeout=BRIEF)
    with offline.settings("app", cache_file=path, report=False) as settings:
        assert (settings.source, settings.current.size) == ("copy", 1)


def test_a_rejected_release_is_the_last_error(etcd):
    etcd.releases("app").publish({"size": 1, "name": "a"})
    with etcd.settings("app", Pool) as settings:
        etcd.releases("app").publish({"size": "large", "name": "a"})
        eventually(lambda: "size" in settings.last_error)
        assert settings.current.size == 1


def test_copy_selected_settings(etcd):
    etcd.releases("app", env="staging").publish({"size": 2, "name": "staging"})
    prod = etcd.releases("app", Pool, env="prod")
    with pytest.raises(SettingsError, match="validation failed"):
        prod.copy_from("staging", only="size")
    with pytest.raises(InvalidArgument, match="at least one setting"):
        prod.copy_from("staging", only=[])
    prod.publish({"size": 1, "name": "prod"})
    assert prod.copy_from("staging", exclude=["name"]).values == {"size": 2, "name": "prod"}
    with pytest.raises(SettingsError, match="is 2, not 1"):
        prod.copy_from("staging", only="size", based_on=1)
