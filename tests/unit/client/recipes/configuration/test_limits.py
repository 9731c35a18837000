"""The limits on the depth and expanded size of settings."""

import json

import pytest

from etcd_pinwheel import InvalidArgument, SettingsError, load_settings, save_settings
from etcd_pinwheel.base.text import yaml_limits
from etcd_pinwheel.base.text.nesting import MAX_DEPTH
from etcd_pinwheel.client.recipes.configuration.cache_file import ReleaseCacheFile
from etcd_pinwheel.client.recipes.configuration.limits import check_limits
from etcd_pinwheel.client.recipes.configuration.release import Layer, Release, check_size
from tests.support.client.settings_files import OVERSIZED


def nested(depth):
    return json.loads('{"a":' * depth + '"x"' + "}" * depth)


@pytest.mark.parametrize("name", OVERSIZED)
def test_a_file_beyond_the_limits_is_rejected(name, tmp_path):
    text, message = OVERSIZED[name]
    (tmp_path / name).write_text(text)
    with pytest.raises(InvalidArgument, match=f"{name}: .*{message}"):
        load_settings(tmp_path / name)


@pytest.mark.parametrize("suffix", ["toml", "yaml", "json", "env", "properties"])
def test_every_format_has_the_same_depth_limit(suffix, tmp_path):
    file = tmp_path / f"a.{suffix}"
    save_settings(nested(MAX_DEPTH), file)
    assert load_settings(file) == nested(MAX_DEPTH)
    with pytest.raises(InvalidArgument, match="limit of 100 levels"):
        save_settings(nested(MAX_DEPTH + 1), file)


def test_the_number_of_yaml_nodes_is_limited(tmp_path, monkeypatch):
    monkeypatch.setattr(yaml_limits, "MAX_NODES", 5)
    (file := tmp_path / "a.yaml").write_text("a: [1, 2]")
    assert load_settings(file) == {"a": [1, 2]}
    file.write_text("a: [1, 2, 3]")
    with pytest.raises(InvalidArgument, match="limit of 5 keys and values"):
        load_settings(file)


def test_shared_and_cyclic_values_are_rejected_without_expanding_them():
    shared, cyclic = ["x"], {}
    cyclic["a"] = cyclic
    for _ in range(60):
        shared = [shared, shared]
    with pytest.raises(InvalidArgument, match="limit of 1,000,000 bytes"):
        check_size({"a": shared})
    with pytest.raises(InvalidArgument, match="limit of 100 levels"):
        check_size(cyclic)


@pytest.mark.parametrize("values", [{"a": [0] * 50}, {"a": {"b": "xyz", "": [[], {}]}}])
def test_the_size_check_never_rejects_values_that_fit(values):
    size = len(json.dumps(values))
    check_limits(values, size)
    with pytest.raises(ValueError, match="exceeds the limit"):
        check_limits(values, size // 2)


@pytest.mark.parametrize("depth", [400, 100_000])
def test_a_cache_file_that_is_too_deep_is_not_used(depth, tmp_path):
    values = '{"a":' * depth + "1" + "}" * depth
    (tmp_path / "cache").write_text(f'{{"app/prod": {{"release": 1, "values": {values}}}}}')
    with pytest.raises(SettingsError):
        ReleaseCacheFile(tmp_path / "cache").read([Layer("app", "prod")])


def test_a_long_name_is_not_repeated_without_bound(tmp_path):
    name, section = "a" * 100_000, {f"b{n}": 1 for n in range(1000)}
    with pytest.raises(InvalidArgument, match=r"paths of all settings .* 50,000,000 characters"):
        check_size({name: section})
    (tmp_path / "a.json").write_text(json.dumps({f"x.{name}": 1, "x": {name: section}}))
    with pytest.raises(InvalidArgument, match="when its dotted names are expanded"):
        load_settings(tmp_path / "a.json", dotted_names="nest")


def test_a_long_base_60_number_is_a_string(tmp_path):
    text = "1:" * 5000 + "1"
    (tmp_path / "a.yaml").write_text(f"a: {text}")
    assert load_settings(tmp_path / "a.yaml", model=dict[str, str]) == {"a": text}


def test_a_stored_release_with_overlong_paths_is_unreadable():
    stored = json.dumps({"values": {"a" * 100_000: dict.fromkeys(range(1000))}}).encode()
    with pytest.raises(SettingsError, match=r"release 7 cannot be read: .*50,000,000 characters"):
        Release.from_json(7, stored)
