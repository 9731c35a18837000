"""Custom policies, given as objects or entry points, and their validation."""

import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from random import Random
from typing import Any

import pytest

import etcd_pinwheel
from etcd_pinwheel import AsyncClient, BalancingPolicy, Client, Config, ConfigError
from etcd_pinwheel.balancers.round_robin import RoundRobin
from etcd_pinwheel.client import balancing
from etcd_pinwheel.client.balancing import (
    BUILT_IN,
    HEALTH_AWARE_TABLE,
    ROUND_ROBIN_TABLE,
    Cause,
    QuorumBackoff,
)


class Rotation(RoundRobin):
    """A policy with an option."""

    def __init__(self, random: Random, options: Mapping[str, Any]) -> None:
        super().__init__(random)
        if set(options) - {"speed"}:
            raise ValueError(f"rotation has no option {min(options)!r}; there are: speed")
        if not isinstance(options.get("speed", 1), int):
            raise TypeError(f"speed: a number is needed, not {options['speed']!r}")


ROTATION = BalancingPolicy(Rotation, ROUND_ROBIN_TABLE, QuorumBackoff)
CLIENT_CLASSES = pytest.mark.parametrize("api", [Client, AsyncClient])


@CLIENT_CLASSES
@pytest.mark.parametrize("given", ["argument", "mapping", "config"])
def test_a_policy_is_taken_as_an_object(api: Any, given: str) -> None:
    if given == "argument":
        etcd = api("127.0.0.1:1", balancer=ROTATION)
    elif given == "mapping":
        etcd = api("127.0.0.1:1", config={"balancer": ROTATION})
    else:
        etcd = api("127.0.0.1:1", config=Config(balancer=ROTATION))
    assert etcd.config.balancer is ROTATION
    assert isinstance(etcd._caller.channel._balancer, Rotation)


@CLIENT_CLASSES
def test_each_client_has_a_separate_balancer(api: Any) -> None:
    one, other = (api("127.0.0.1:1", balancer=ROTATION) for _ in range(2))
    assert one._caller.channel._balancer is not other._caller.channel._balancer


@dataclass(frozen=True)
class Point:
    """An entry point, as packaging makes one."""

    name: str
    target: object

    def load(self) -> object:
        return self.target


@CLIENT_CLASSES
def test_an_entry_point_gives_a_policy_its_name(api: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    points = [Point("rotation", ROTATION), Point("no_policy", Rotation)]
    monkeypatch.setattr("importlib.metadata.entry_points", lambda group: points)
    named = api("127.0.0.1:1", balancer="rotation")
    assert isinstance(named._caller.channel._balancer, Rotation)
    with pytest.raises(ConfigError, match="'no_policy' does not name a BalancingPolicy"):
        api("127.0.0.1:1", balancer="no_policy")
    with pytest.raises(ConfigError, match=r"must be one of .*, rotation, .*; got 'wheel'"):
        api("127.0.0.1:1", balancer="wheel")


@CLIENT_CLASSES
@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"spede": 1}, "rotation has no option 'spede'; there are: speed"),
        ({"speed": "x"}, "speed: a number is needed, not 'x'"),
    ],
)
def test_options_are_checked_by_the_policy(api: Any, options: dict[str, Any], problem: str) -> None:
    with pytest.raises(ConfigError, match=problem) as caught:
        api("127.0.0.1:1", balancer=ROTATION, balancer_options=options)
    assert caught.value.field == "balancer_options"
    api("127.0.0.1:1", balancer=ROTATION, balancer_options={"speed": 2})


@CLIENT_CLASSES
@pytest.mark.parametrize("balancer", [Rotation, Rotation(Random(0), {}), 5, None, ["round_robin"]])
def test_a_value_that_is_neither_a_name_nor_a_policy_is_rejected(api: Any, balancer: Any) -> None:
    with pytest.raises(ConfigError, match="must be a policy's name or a BalancingPolicy"):
        api("127.0.0.1:1", balancer=balancer)


def test_a_file_selects_a_policy_by_name(tmp_path: Path) -> None:
    path = tmp_path / "etcd.toml"
    path.write_text("balancer = 5\n")
    with pytest.raises(ConfigError, match="must be a policy's name") as caught:
        Config.from_toml(path)
    assert caught.value.field == "balancer"
    path.write_text('balancer = "health_aware"\n')
    assert Config.from_toml(path).balancer == "health_aware"
    assert Config.from_environment({"ETCD_PINWHEEL_BALANCER": "x"}).balancer == "x"


def test_a_policy_that_builds_no_balancer_is_rejected_immediately() -> None:
    class Half:
        def __init__(self, random: Random, options: Mapping[str, Any]) -> None:
            pass

        def update(self, event: object, now: float) -> tuple[()]:
            return ()

    halved = replace(ROTATION, balancer=Half)  # type: ignore[arg-type]
    with pytest.raises(ConfigError, match="balancer: Half builds no balancer: pick is missing"):
        Client("127.0.0.1:1", balancer=halved)


@pytest.mark.parametrize(
    ("changes", "field"),
    [
        ({"balancer": 5}, "balancer"),
        ({"retry_rule": None}, "retry_rule"),
        ({"table": {}}, "table"),
        (
            {"table": replace(ROUND_ROBIN_TABLE, rows={Cause.BROKEN: (None, None)})},
            "table",
        ),
        ({"first_attempt_share": 0}, "first_attempt_share"),
        ({"first_attempt_share": 1.1}, "first_attempt_share"),
        ({"first_attempt_share": True}, "first_attempt_share"),
        ({"first_attempt_share": float("nan")}, "first_attempt_share"),
        ({"first_attempt_share": "half"}, "first_attempt_share"),
    ],
)
def test_an_invalid_policy_names_its_field(changes: dict[str, Any], field: str) -> None:
    with pytest.raises(ConfigError) as caught:
        replace(ROTATION, **changes)
    assert caught.value.field == field


def test_a_policys_name_defaults_to_its_balancers() -> None:
    assert (str(ROTATION), repr(ROTATION)) == ("Rotation", "<BalancingPolicy Rotation>")
    assert str(replace(ROTATION, name="my policy")) == "my policy"
    assert {name: str(each) for name, each in BUILT_IN.items()} == {name: name for name in BUILT_IN}
    assert repr(Client("a:1", balancer=ROTATION)) == "<Client Rotation over http://a:1>"
    assert repr(AsyncClient("a:1", balancer="health_aware")).startswith(
        "<AsyncClient health_aware "
    )


def test_public_names_are_exported() -> None:
    assert etcd_pinwheel.BalancingPolicy is BalancingPolicy
    for name in balancing.__all__:
        assert getattr(balancing, name) is not None


def test_a_config_with_a_name_loads_no_policy() -> None:
    """Only a client needs them."""
    code = (
        "import sys; from etcd_pinwheel import Config; Config(balancer='health_aware');"
        "assert 'etcd_pinwheel.client.balancing' not in sys.modules"
    )
    subprocess.run([sys.executable, "-c", code], check=True)


@pytest.mark.parametrize(
    ("table", "arguments", "share"),
    [
        (HEALTH_AWARE_TABLE, {}, 0.4),
        (HEALTH_AWARE_TABLE, {"first_attempt_share": None}, 0.4),
        (replace(HEALTH_AWARE_TABLE, streams_fail_over=False), {}, 0.4),
        (HEALTH_AWARE_TABLE, {"first_attempt_share": 1.0}, 1.0),
        (ROUND_ROBIN_TABLE, {}, 1.0),
    ],
)
def test_the_table_supplies_the_default_first_attempt_share(table, arguments, share):
    policy = BalancingPolicy(ROTATION.balancer, table, ROTATION.retry_rule, **arguments)
    assert policy.first_attempt_share == share
