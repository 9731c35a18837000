"""Every duration can be written with a unit, in every source of settings."""

from annotationlib import Format, get_annotations
from dataclasses import fields
from random import Random

import pytest

from etcd_pinwheel import Config, ConfigError
from etcd_pinwheel.balancers import HealthAwareOptions
from etcd_pinwheel.client.balancing import policy_of
from etcd_pinwheel.client.config import resolve_config
from etcd_pinwheel.client.config_sources.schema import DURATIONS
from etcd_pinwheel.client.integrations.text_options import whole_seconds

pytestmark = pytest.mark.usefixtures("no_variables")

DURATION_OPTIONS = [
    each.name
    for each in fields(HealthAwareOptions)
    if each.type == "float" and each.name != "hedge_ratio"
]
FORMAT = "must be a number of seconds, or a duration such as '500ms' or '1m30s'"


@pytest.fixture(params=["file", "mapping", "variable", "url"])
def read(request, tmp_path):
    """Return a function that reads one setting, or one balancer option, from text."""

    def read_setting(name, text):
        table, _, option = name.partition(".")
        match request.param:
            case "file":
                (tmp_path / "etcd.toml").write_text(f'{name} = "{text}"')
                return resolve_config(tmp_path / "etcd.toml")
            case "mapping":
                return resolve_config({table: {option: text} if option else text})
            case "variable":
                value = f"{option}={text}" if option else text
                return Config.from_environment({f"ETCD_PINWHEEL_{table.upper()}": value})
            case _:
                return Config.from_url(f"etcd://a?{name}={text}")

    return read_setting


def test_every_duration_setting_accepts_a_unit(read):
    read_values = {name: getattr(read(name, "1m30s"), name) for name in DURATIONS}
    types = get_annotations(Config, format=Format.STRING)
    assert read_values == {name: 90 for name, text in types.items() if "float" in text}


@pytest.mark.parametrize(("text", "seconds"), [("3s", 3), ("500ms", 0.5), ("1.5h", 5400), ("2", 2)])
def test_a_duration_is_converted_to_seconds(read, text, seconds):
    assert read("timeout", text).timeout == seconds


@pytest.mark.parametrize("text", ["3sec", "3S", "1d", "s", "off"])
def test_an_invalid_duration_gets_the_accepted_forms(read, text):
    with pytest.raises(ConfigError, match=f"(?i)timeout: {FORMAT}; got '{text}'"):
        read("timeout", text)


@pytest.mark.parametrize("text", ["0s", "-1s", "nan"])
def test_a_duration_must_be_positive(read, text):
    with pytest.raises(ConfigError, match="timeout: must be a positive number of seconds"):
        read("timeout", text)


def test_off_disables_an_optional_duration(read):
    assert read("keepalive_time", "off").keepalive_time is None


def test_every_duration_option_of_health_aware_accepts_a_unit(read):
    for name in DURATION_OPTIONS:
        options = read(f"balancer_options.{name}", "1500ms").balancer_options
        assert getattr(HealthAwareOptions.of(options), name) == 1.5


def test_an_option_that_is_not_a_duration_rejects_a_unit():
    with pytest.raises(ValueError, match="hedge_ratio must be a number; got '1s'"):
        HealthAwareOptions.of({"hedge_ratio": "1s"})


def test_the_dial_timeout_of_pinned_single_accepts_a_unit(read):
    options = read("balancer_options.dial_timeout_seconds", "1m").balancer_options
    assert policy_of("pinned_single").build(Random(0), options).hold_seconds == 60


@pytest.mark.parametrize(
    ("policy", "name"),
    [("health_aware", "probe_interval"), ("pinned_single", "dial_timeout_seconds")],
)
def test_an_invalid_duration_option_gets_the_accepted_forms(policy, name):
    with pytest.raises(ConfigError, match=f"{name} {FORMAT}; got 'soon'"):
        policy_of(policy).build(Random(0), {name: "soon"})


def test_a_custom_policy_receives_its_options_as_written(read):
    assert read("balancer_options.window", "5m").balancer_options == {"window": "5m"}


def test_driver_options_accept_units_that_give_whole_seconds():
    assert whole_seconds({"timeout": "2m"}, "timeout", 30) == 120
    with pytest.raises(ConfigError, match="whole number of seconds; got '1500ms'"):
        whole_seconds({"timeout": "1500ms"}, "timeout", 30)
