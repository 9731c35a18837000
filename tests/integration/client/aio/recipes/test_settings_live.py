"""Dynamic configuration. Cited issues are bugs reported in other projects."""

import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from queue import SimpleQueue
from typing import Any

import pytest

from etcd_pinwheel import Client, InvalidArgument, NotSent, SettingsError, put
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0


@dataclass(frozen=True)
class Db:
    size: int = 5
    password: str = ""


@dataclass(frozen=True)
class Settings:
    db: Db = field(default_factory=Db)
    name: str = "none"


@dataclass(frozen=True)
class Needed:
    size: int


def test_settings_follow_their_releases(etcd: Any, direct: Client) -> None:
    releases = direct.releases("billing", Settings, env="prod")
    releases.publish({"db": {"size": 7}}, author="ann", comment="first")
    settings = etcd.settings("billing", Settings, env="prod")
    seen: SimpleQueue[Any] = SimpleQueue()
    settings.on_change("db.size")(seen.put)
    settings.on_change("name")(lambda name: seen.put("never"))
    with settings:
        assert (settings.current, settings.source) == (Settings(Db(7)), "etcd")
        before = settings.current
        releases.publish({"db": {"size": 8}})
        assert seen.get(timeout=WAIT_SECONDS) == 8
        assert settings.wait_for(lambda now: now.db.size == 8, timeout=WAIT_SECONDS)
        assert settings.releases == {"billing/prod": 2}
        assert before.db.size == 7, "a snapshot does not change"
    first = releases.history()[-1]
    assert (first.author, first.comment, first.number) == ("ann", "first", 1)
    with pytest.raises(InvalidArgument, match="opened once"):
        settings.open()
    assert settings.current.db.size == 8


def test_environments_and_shared_settings(etcd: Any, direct: Client) -> None:
    direct.releases("common").publish({"name": "shared", "log": "info"})
    direct.releases("billing", env="prod").publish({"name": "billing"})
    direct.releases("common", env="prod").publish({"log": "warning"})
    with etcd.settings("billing", env="prod", inherits="common") as settings:
        assert (settings.current.name, settings.current.log) == ("billing", "warning")
        direct.releases("common", env="prod").publish({"log": "error"})
        settings.wait_for(lambda now: now.log == "error", timeout=WAIT_SECONDS)


def test_an_invalid_release_is_not_published(etcd: Any, direct: Client) -> None:
    releases = etcd.releases("billing", Settings, env="prod")
    releases.publish({"db": {"size": 7}})
    before = direct.get_prefix("settings/").revision
    with pytest.raises(SettingsError, match=r"validation failed.*db\.size"):
        releases.publish({"db": {"size": "many"}})
    with pytest.raises(SettingsError, match="environment 'prod'"):
        etcd.releases("billing", Settings).publish({"name": ["a"]})
    with pytest.raises(InvalidArgument, match="must be a mapping"):
        releases.publish([1])
    assert direct.get_prefix("settings/").revision == before
    assert len(releases.history()) == 1, "and the history has no failures (alibaba/nacos#14482)"


def test_a_bad_release_keeps_the_last_good_one(etcd: Any, direct: Client) -> None:
    unchecked = direct.releases("billing", env="prod")
    unchecked.publish({"db": {"size": 7}})
    with etcd.settings("billing", Settings, env="prod") as settings:
        unchecked.publish({"db": {"size": "many"}})
        eventually(lambda: "db.size" in settings.last_error, WAIT_SECONDS)
        assert settings.current.db.size == 7

        def told() -> bool:
            return any("db.size" in user.trouble for user in unchecked.users())

        eventually(told, WAIT_SECONDS)
        unchecked.publish({"db": {"size": 9}})
        settings.wait_for(lambda now: now.db.size == 9, timeout=WAIT_SECONDS)
        assert settings.last_error == ""


def test_rolling_back_keeps_everything(etcd: Any) -> None:
    """alibaba/nacos#434, #2374: the configuration was lost."""
    releases = etcd.releases("billing")
    for size in (1, 2, 3):
        releases.publish({"db": {"size": size}})
    assert releases.rollback(1).number == 4
    assert releases.current().values == {"db": {"size": 1}}
    assert releases.current().comment == "back to release 1"
    assert [each.number for each in releases.history(limit=3)] == [4, 3, 2]
    (difference,) = releases.diff(1, 2)
    assert (difference.path, difference.before, difference.after) == ("db.size", 1, 2)
    with pytest.raises(SettingsError, match="no release 9"):
        releases.rollback(9)


def test_a_concurrent_change_is_not_overwritten(etcd: Any) -> None:
    releases = etcd.releases("billing")
    releases.publish({"a": 1})
    releases.publish({"a": 2}, based_on=1)
    with pytest.raises(SettingsError, match="active release of billing/default is 2, not 1"):
        releases.publish({"a": 3}, based_on=1)
    for change in (
        lambda: releases.start_trial({"a": 3}, based_on=1),
        lambda: releases.rollback(1, based_on=1),
        lambda: releases.promote(1, based_on=1),
    ):
        with pytest.raises(SettingsError, match="active release of billing/default is 2, not 1"):
            change()
    assert releases.current().values == {"a": 2}
    releases.rollback(1, based_on=2)
    assert releases.current().values == {"a": 1}


def test_concurrent_releases_all_take_effect(etcd: Any) -> None:
    releases = etcd.releases("billing")
    threads = [threading.Thread(target=releases.publish, args=({"a": n},)) for n in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(each.number for each in releases.history()) == [1, 2, 3, 4]


def test_a_canary_reaches_some_instances(etcd: Any, direct: Client) -> None:
    """apolloconfig/apollo#849: addresses had to be known in advance."""
    releases = direct.releases("billing")
    releases.publish({"a": 1})
    with (
        etcd.settings("billing", instance="web-1", labels={"zone": "a"}) as first,
        etcd.settings("billing", instance="web-2") as second,
    ):
        trial = releases.start_trial({"a": 2}, labels={"zone": "a"})
        first.wait_for(lambda now: now.a == 2, timeout=WAIT_SECONDS)
        assert second.current.a == 1
        assert [each.release for each in releases.trials()] == [trial.number]

        def running() -> dict[str, int]:
            return {user.instance: user.releases["billing/default"] for user in releases.users()}

        eventually(lambda: running() == {"web-1": 2, "web-2": 1}, WAIT_SECONDS)
        releases.widen_trial(trial.number, labels={})
        second.wait_for(lambda now: now.a == 2, timeout=WAIT_SECONDS)
        releases.end_trial(trial.number)
        second.wait_for(lambda now: now.a == 1, timeout=WAIT_SECONDS)
        releases.resume_trial(trial.number)
        releases.promote(trial.number)
        second.wait_for(lambda now: now.a == 2, timeout=WAIT_SECONDS)
        assert releases.trials() == ()
    eventually(lambda: releases.users() == (), 10)  # before the reports could expire


def test_the_publisher_learns_which_canaries_end(etcd: Any) -> None:
    releases = etcd.releases("billing")
    releases.publish({"a": 1})
    second = releases.start_trial({"a": 2}, labels={"n": "2"})
    releases.promote(second.number)
    third = releases.start_trial({"a": 4}, percent=10)
    hotfix = releases.publish({"a": 5})
    assert [(each.release, each.percent) for each in hotfix.ended_trials] == [(third.number, 10)]
    assert releases.current() == hotfix
    assert releases.rollback(1).ended_trials == ()


def test_a_cache_file_of_another_environment_is_ignored(
    own_server: LocalMember, connect: Callable[..., Any], tmp_path: Path, logged: Any
) -> None:
    etcd = connect([own_server.endpoint])
    copy = tmp_path / "copy.json"
    with Client([own_server.endpoint]) as other:
        other.releases("billing").publish({"db": "test-db"})
        for env in ("prod", "staging"):
            other.releases("billing", env=env).publish({"db": f"{env}-db"})
    for env in ("prod", "staging"):
        with etcd.settings("billing", env=env, cache_file=copy):
            pass
    assert "belonged to billing/prod; use separate files" in settings_warnings(logged)[0]
    own_server.kill()
    etcd = connect([own_server.endpoint], timeout=0.5)  # the old client may still look connected
    with pytest.raises(NotSent) as caught:
        etcd.settings("billing", env="prod", cache_file=copy).open()
    assert "cannot be used: it belongs to billing/staging" in caught.value.__notes__[0]
    with etcd.settings("billing", env="staging", cache_file=copy) as settings:
        assert (settings.source, settings.current.db) == ("copy", "staging-db")


def test_a_cache_file_is_used_after_inheritance_grows(
    own_server: LocalMember,
    connect: Callable[..., Any],
    tmp_path: Path,
    logged: Any,
    set_timeout: Any,
) -> None:
    etcd = connect([own_server.endpoint])
    copy = tmp_path / "copy.json"
    with Client([own_server.endpoint]) as other:
        other.releases("billing").publish({"db": "prod-db"})
    with etcd.settings("billing", cache_file=copy):
        pass
    set_timeout(etcd, 0.5)
    own_server.kill()
    with etcd.settings("billing", inherits=["common"], cache_file=copy) as settings:
        assert (settings.source, settings.current.db) == ("copy", "prod-db")
    assert "lacks the newly inherited settings of common/default" in settings_warnings(logged)[0]
    with pytest.raises(NotSent, match="lacks a required release"):
        etcd.settings("billing", inherits=["common"], cache_file=copy, require_env=True).open()


def test_a_cache_file_of_an_earlier_version_loads_with_a_warning(
    connect: Callable[..., Any], tmp_path: Path, logged: Any
) -> None:
    etcd = connect(["127.0.0.1:1"], timeout=0.3)
    copy = tmp_path / "copy.json"
    copy.write_text('{"billing/prod": {"release": 3, "values": {"db": "prod-db"}}}')
    with etcd.settings("billing", env="prod", cache_file=copy) as settings:
        assert (settings.source, settings.current.db) == ("copy", "prod-db")
    assert "its owner is unknown" in settings_warnings(logged)[0]
    with pytest.raises(NotSent):
        etcd.settings("billing", env="staging", cache_file=copy).open()


def test_a_numeric_name_in_the_defaults_is_reported(etcd: Any, direct: Client, logged: Any) -> None:
    direct.releases("billing").publish({"ports": {8080: "web"}})
    with etcd.settings("billing", defaults={"ports": {8080: "admin"}}) as settings:
        assert settings.current.ports["8080"] == "web"
    (doubt,) = settings_warnings(logged)
    assert doubt.startswith("ports.8080 appears twice, as 8080 and as '8080'; quote the name in")
    with etcd.settings("billing", defaults={"ports": {"8080": "admin"}}) as settings:
        assert dict(settings.current.ports) == {"8080": "web"}
    assert settings_warnings(logged) == [doubt]


def test_names_with_dots(etcd: Any, direct: Client, logged: Any) -> None:
    """Spring writes nested settings this way. Existing releases keep such names."""
    direct.releases("billing").publish({"db": {"pool": 5}})
    releases = etcd.releases("billing", env="prod")
    for publish in (releases.publish, releases.start_trial):
        with pytest.raises(SettingsError, match=r'"db\.pool" could be one name with dots'):
            publish({"db.pool": 20})
    assert releases.history() == ()
    etcd.releases("billing", dict, env="prod").publish({"db.pool": 20})
    assert releases.rollback(1).values == {"db.pool": 20}
    with etcd.settings("billing", env="prod") as settings:
        assert (settings.current["db.pool"], settings.current.db.pool) == (20, 5)
    assert (
        settings_warnings(logged)[0]
        == 'db.pool and "db.pool" are two settings: keep the nested one'
    )
    releases.publish({"db": {"pool": 20}})
    assert [each.path for each in releases.diff(2, 3)] == ['"db.pool"', "db.pool"]


def settings_warnings(logged: Any) -> list[str]:
    return [each["reason"] for each in logged if each["event"] == "settings_doubtful"]


def test_a_missed_change_is_found_by_polling(
    proxy: FaultProxy, direct: Client, connect: Callable[..., Any]
) -> None:
    """apolloconfig/apollo#5313: some clients stayed stale for hours."""
    releases = direct.releases("billing")
    releases.publish({"a": 1})
    etcd = connect([proxy.endpoint])
    settings = etcd.settings("billing", check_interval=0.1)
    inner = getattr(settings, "_inner", settings)
    inner._watch_loop.wake = lambda: None  # drop every watch notification
    with settings:
        releases.publish({"a": 2})
        settings.wait_for(lambda now: now.a == 2, timeout=WAIT_SECONDS)


def test_readers_never_see_half_a_change(etcd: Any, direct: Client) -> None:
    """traefik/traefik#191, kelseyhightower/confd#593."""
    releases = direct.releases("billing")
    releases.publish({"a": 0, "b": {"c": 0}})
    torn = []
    settings = etcd.settings("billing")
    settings.on_change()(lambda now: torn.append(now.a != now.b.c))
    with settings:
        for number in range(1, 20):
            releases.publish({"a": number, "b": {"c": number}})
        settings.wait_for(lambda now: now.a == 19, timeout=WAIT_SECONDS)
        eventually(lambda: bool(torn), WAIT_SECONDS)
    assert not any(torn)


def test_secrets_are_resolved_and_not_kept(
    etcd: Any, direct: Client, work: Callable[[Any], Any], tmp_path: Path, logged: Any
) -> None:
    direct.releases("billing", Settings).publish({"db": {"password": "secret://vault/db"}})
    known = {"vault/db": "hidden"}
    copy = tmp_path / "copy.json"
    with pytest.raises(SettingsError, match="pass resolve="):
        etcd.settings("billing", Settings).open()
    with etcd.settings(
        "billing", Settings, cache_file=copy, resolve=work(known.__getitem__)
    ) as settings:
        assert settings.current.db.password == "hidden"
        direct.releases("billing").publish({"db": {"password": "secret://vault/other"}})
        eventually(lambda: "vault/other" in settings.last_error, WAIT_SECONDS)
        assert settings.current.db.password == "hidden"
        assert "hidden" not in f"{settings!r} {copy.read_text()} {logged}"


def test_a_damaged_store_is_reported(etcd: Any, direct: Client) -> None:
    direct.releases("billing").publish({"a": 1})
    with etcd.settings("billing") as settings:
        direct.txn().then(put("settings/billing/default/current", "no JSON")).commit()
        eventually(lambda: "pointer" in settings.last_error, WAIT_SECONDS)
        assert settings.current.a == 1
    with pytest.raises(SettingsError):
        etcd.settings("billing", dict[str, int], defaults={"a": "x"}).open()
