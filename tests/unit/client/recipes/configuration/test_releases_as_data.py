"""Releases, pointers, layers and values, without a server."""

import json
import pickle
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any, TypedDict

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import BaseModel, SecretStr

from etcd_pinwheel import InvalidArgument, SettingsError
from etcd_pinwheel.client.recipes.configuration.cache_file import ReleaseCacheFile
from etcd_pinwheel.client.recipes.configuration.dotted_names import name_with_dots
from etcd_pinwheel.client.recipes.configuration.model import LiveModel, StoredModel
from etcd_pinwheel.client.recipes.configuration.release import (
    Canary,
    Layer,
    Pointer,
    Release,
    check_trial,
    layers,
)
from etcd_pinwheel.client.recipes.configuration.values import (
    Difference,
    Section,
    differences,
    merged,
    path_with_two_values,
    references,
    resolved,
)

INSTANCES = [f"web-{number}" for number in range(2000)]


def test_release_round_trip() -> None:
    release = Release.new(12, {"db": {"since": date(2026, 1, 2)}}, "ann", "why")
    found = Release.from_json(12, release.to_json().encode())
    assert found.values == {"db": {"since": "2026-01-02"}}
    assert (found.number, found.author, found.comment, found.time) == (
        12,
        "ann",
        "why",
        release.time,
    )


def test_release_records_the_canaries_it_ended() -> None:
    trials = Canary(2, {"zone": "a"}, 100), Canary(3, {}, 10)
    pointer = Pointer(1, 3, trials)
    assert pointer.trials_until(pointer.publish(4)) == trials
    assert pointer.trials_until(pointer.publish(2)) == trials[:1]
    assert pointer.trials_until(pointer.start_trial(Canary(2, {}, 50))) == ()
    release = Release.new(4, {}, "ann", "hotfix", trials)
    assert Release.from_json(4, release.to_json().encode()) == release


@pytest.mark.parametrize("data", [b"", b"[]", b"{}", b'{"values": 1}'])
def test_malformed_release_raises(data: bytes) -> None:
    with pytest.raises(SettingsError, match="release 3 cannot be read"):
        Release.from_json(3, data)


def test_unstorable_values_are_rejected() -> None:
    for values in ({"x": object()}, {"x": float("nan")}):
        with pytest.raises(InvalidArgument, match="JSON-serializable"):
            Release.new(1, values, "", "").to_json()
    with pytest.raises(InvalidArgument, match="at most 1,000,000 bytes"):
        Release.new(1, {"x": "y" * 1_000_000}, "", "").to_json()


def test_canary_selection_is_stable() -> None:
    """Regression seen in apolloconfig/apollo#3288 and alibaba/nacos#13057: flapping versions."""

    def chosen(percent: float, release: int = 7) -> set[str]:
        canary = Canary(release, {}, percent)
        return {each for each in INSTANCES if canary.includes(each, {})}

    assert chosen(10) == chosen(10)
    assert chosen(10) < chosen(50) < chosen(100) == set(INSTANCES)
    assert 150 < len(chosen(10)) < 250
    assert chosen(10) != chosen(10, release=8), "not always the same machines"


def test_labels_select_instances() -> None:
    canary = Canary(7, {"zone": "a"}, 100)
    assert canary.includes("web-1", {"zone": "a", "disk": "ssd"})
    assert not canary.includes("web-1", {"zone": "b"})
    assert not canary.includes("web-1", {})


def test_canary_lifecycle() -> None:
    pointer = Pointer().publish(1).start_trial(Canary(2, {"zone": "a"}, 100))
    assert pointer.chosen_by("x", {"zone": "a"}) == 2
    assert pointer.chosen_by("x", {}) == 1
    assert (pointer.latest, Pointer.from_json(pointer.to_json().encode())) == (2, pointer)
    assert pointer.end_trial(2).chosen_by("x", {"zone": "a"}) == 1
    assert pointer.publish(2).trials == ()
    assert pointer.publish(3).trials == (), "a later release ends it, too"
    assert pointer.publish(1).trials == pointer.trials
    assert Pointer.from_json(None).chosen_by("x", {}) == 0
    again = pointer.start_trial(Canary(3, {}, 100)).start_trial(Canary(2, {}, 100))
    assert again.chosen_by("x", {}) == 3, "the later canary wins after an update"
    for wrong in (b"{}", b"12", b'{"release": 1, "latest": 1, "trials": [1]}'):
        with pytest.raises(SettingsError, match="pointer"):
            Pointer.from_json(wrong)


@pytest.mark.parametrize(("labels", "percent"), [({"a": 1}, 10), ({}, 0), ({}, 101), ({}, "10")])
def test_invalid_canaries_are_rejected(labels: Any, percent: Any) -> None:
    with pytest.raises(InvalidArgument):
        check_trial(1, labels, percent)


def test_layers_override_each_other_in_order() -> None:
    found = layers("billing", "prod", ["common"])
    expected = ["common/default", "common/prod", "billing/default", "billing/prod"]
    assert [str(layer) for layer in found] == expected
    assert found[-1].release(12) == "settings/billing/prod/releases/0000000012"
    assert layers("billing", "default", "common") == layers("billing", "default", ["common"])
    for wrong in (("a/b", "prod", ()), ("a", "", ()), ("a", "prod", [1])):
        with pytest.raises(InvalidArgument, match="must be a non-empty name"):
            layers(*wrong)  # type: ignore[arg-type]


def test_merging() -> None:
    below = {"db": {"size": 1, "url": "a"}, "hosts": [1, 2]}
    above = {"db": {"size": 2}, "hosts": [3], "new": None}
    expected = {"db": {"size": 2, "url": "a"}, "hosts": [3], "new": None}
    assert merged([below, above]) == expected
    assert below == {"db": {"size": 1, "url": "a"}, "hosts": [1, 2]}
    assert merged([{"db": 1}, {"db": {"size": 2}}]) == {"db": {"size": 2}}


def test_differences() -> None:
    before = {"db": {"size": 1, "url": "a"}, "gone": None}
    after = {"db": {"size": 2, "url": "a"}, "new": []}
    assert differences(before, after) == (
        Difference("db.size", 1, 2),
        Difference("gone", None, None),
        Difference("new", None, []),
    )
    assert differences({"a": 1}, {"a": True}) == (Difference("a", 1, True),)


def test_dotted_name_differs_from_nested_settings() -> None:
    as_one, nested = {"db.pool": 20}, {"db": {"pool": 20}}
    assert differences(as_one, nested) == (
        Difference('"db.pool"', 20, None),
        Difference("db.pool", None, 20),
    )
    assert name_with_dots(nested) == ""
    assert name_with_dots(as_one) == '"db.pool" could be one name with dots, or nested settings'
    assert name_with_dots({"spring": {"data.url": "x"}}).startswith('spring."data.url" could be')
    assert path_with_two_values(as_one) == path_with_two_values(nested) == ""
    assert '"db.pool" and db.pool are two' in path_with_two_values(as_one | nested)


def test_names_with_dots_are_published_if_the_model_has_them() -> None:
    routes = {"routes": {"shop.example": 1}}
    for model in (dict, dict[str, Any], TypedDict("Web", {"routes": dict[str, int]})):
        StoredModel(model).check_names(routes, routes)  # type: ignore[arg-type]
    with pytest.raises(SettingsError, match="the model dict"):
        StoredModel(Section).check_names(routes, routes)
    with pytest.raises(SettingsError, match=r'has no "db\.size"'):
        StoredModel(Model).check_names({"db.size": 2}, {"db.size": 2, "db": {"size": 1}})


JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(min_size=1), inner),
    max_leaves=10,
)


@given(st.dictionaries(st.text(min_size=1), JSON))
def test_equal_values_have_no_differences(values: dict[str, Any]) -> None:
    assert differences(values, values) == ()
    assert Section(values) == Section(values)


def test_settings_without_a_model() -> None:
    settings = Section({"db": {"hosts": ["a", {"port": 1}], "password": "hidden"}})
    assert settings.db.hosts[1].port == 1
    assert settings["db"]["password"] == "hidden"
    assert "hidden" not in repr(settings) + repr(settings.db)
    assert pickle.loads(pickle.dumps(settings)) == settings
    with pytest.raises(AttributeError, match="cannot be changed"):
        settings.db = 1
    with pytest.raises(
        AttributeError, match="no setting 'port'; available settings: hosts, password"
    ):
        _ = settings.db.port


def test_secrets_are_references() -> None:
    values = {"db": {"password": "secret://vault/db"}, "keys": ["secret://k", "open"]}
    assert list(references(values)) == ["vault/db", "k"]
    assert resolved(values, str.upper) == {"db": {"password": "VAULT/DB"}, "keys": ["K", "open"]}


@dataclass
class Db:
    size: int
    ratio: float = 1.0


class Model(BaseModel):
    db: Db
    password: SecretStr = SecretStr("")


def test_validation_errors_omit_values() -> None:
    check = LiveModel(Model).load
    assert check({"db": {"size": "3"}}).db == Db(3)
    with pytest.raises(SettingsError) as caught:
        check({"db": {"size": "hidden", "ratio": "0,5"}, "password": ["hidden"]})
    text = str(caught.value)
    assert "db.size" in text
    assert "decimal point" in text
    assert "hidden" not in text


def test_references_are_not_checked_before_they_are_resolved() -> None:
    check = StoredModel(Model).check
    check({"db": {"size": "secret://size"}})
    with pytest.raises(SettingsError, match=r"^db\.ratio"):
        check({"db": {"size": "secret://size", "ratio": "x"}})


BILLING = layers("billing", "prod", ())


def test_cache_file(tmp_path: Path) -> None:
    copy = ReleaseCacheFile(tmp_path / "new" / "copy.json")
    assert copy.read(BILLING) is None
    releases = {BILLING[1]: (12, {"a": "é"})}
    assert copy.write(BILLING, releases) == ""
    assert copy.read(BILLING) == (releases, "")
    assert [each.name for each in copy.path.parent.iterdir()] == ["copy.json"]
    assert copy.path.stat().st_mode & 0o077 == 0, "for its owner only"
    copy.path.write_text('{"billing/prod": {"rel')
    with pytest.raises(SettingsError, match="JSONDecodeError"):
        copy.read(BILLING)
    assert copy.write(BILLING, {}) == ""
    assert copy.read(BILLING) == ({}, "")


@pytest.mark.parametrize(
    ("other", "problem"),
    [
        (layers("billing", "staging", ()), "belongs to billing/staging"),
        (layers("billing", "default", ()), "belongs to billing/default"),
        (layers("web", "prod", ["billing"]), "belongs to web/prod"),
        (layers("billing", "prod", ["common"]), ""),
    ],
)
def test_cache_file_of_other_settings_is_rejected(
    other: tuple[Layer, ...], problem: str, tmp_path: Path
) -> None:
    copy = ReleaseCacheFile(tmp_path / "copy.json")
    releases = {each: (1, {"name": str(each)}) for each in other}
    copy.write(other, releases)
    if problem:
        with pytest.raises(SettingsError, match=problem):
            copy.read(BILLING)
        assert copy.write(BILLING, {}) == str(other[-1]), "the previous owner is reported"
    else:
        assert copy.read(BILLING) == ({each: releases[each] for each in BILLING}, "")


def test_cache_file_of_another_namespace_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "copy.json"
    assert ReleaseCacheFile(path, "live/").write(BILLING, {}) == ""
    assert ReleaseCacheFile(path, "live/").read(BILLING) == ({}, "")
    for other in ("", "test/"):
        with pytest.raises(SettingsError, match="belongs to live/billing/prod"):
            ReleaseCacheFile(path, other).read(BILLING)


def test_cache_file_without_newly_inherited_layers_is_used(tmp_path: Path) -> None:
    copy = ReleaseCacheFile(tmp_path / "copy.json")
    releases = {BILLING[1]: (12, {"a": 1})}
    copy.write(BILLING, releases)
    found = copy.read(layers("billing", "prod", ["common"]))
    warning = "it lacks the newly inherited settings of common/default, common/prod"
    assert found == (releases, warning)


def test_cache_file_from_an_earlier_version(tmp_path: Path) -> None:
    """An old file does not name its owner, but the owner's settings come last in it."""
    copy = ReleaseCacheFile(tmp_path / "copy.json")
    shared = {"billing/default": {"release": 3, "values": {"a": 1}}}
    copy.path.write_text(json.dumps(shared))
    found = copy.read(BILLING)
    assert found is not None
    releases, warning = found
    assert releases == {BILLING[0]: (3, {"a": 1})}
    assert "an earlier version wrote it" in warning
    for other in ("billing/staging", "web/prod"):
        copy.path.write_text(json.dumps({**shared, other: shared["billing/default"]}))
        with pytest.raises(SettingsError, match=f"other settings: billing/default, {other}"):
            copy.read(BILLING)
    copy.path.write_text(json.dumps({"common/prod": shared["billing/default"], **shared}))
    assert copy.read(BILLING) == found, "what was inherited then is left out"
