"""Connection URLs, configuration files and custom policies on the command line."""

import sys

import pytest

POLICY = """
from dataclasses import replace
from etcd_pinwheel.client.balancing import BUILT_IN

built = []

def build(random, options):
    built.append(dict(options))
    return BUILT_IN["round_robin"].build(random, {})

policy = replace(BUILT_IN["round_robin"], balancer=build)
"""


@pytest.fixture
def built(tmp_path, monkeypatch):
    """Put a custom policy in the working directory; return the options that it was built with."""
    (tmp_path / "local_policy.py").write_text(POLICY)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [entry for entry in sys.path if entry not in ("", ".")])
    yield lambda: sys.modules["local_policy"].built
    sys.modules.pop("local_policy", None)


def test_endpoints_may_be_a_connection_url(pinwheel, etcd_member, built):
    url = f"etcd://{etcd_member.endpoint}?balancer=local_policy:policy&balancer_options.speed=2"
    assert pinwheel("--endpoints", url, "put", "color", "blue").out == "OK\n"
    assert built() == [{"speed": 2}]
    (status,) = pinwheel("--endpoints", url, "endpoint", "status", "-w", "json").json
    assert status["Endpoint"] == etcd_member.endpoint


@pytest.mark.parametrize("url", ["http://root:SECRET,SECRET@a", "etcd://root:SECRET@a?timout=1"])
def test_an_error_does_not_repeat_the_password(pinwheel, url):
    ended = pinwheel("--endpoints", url, "get", "color")
    assert ended.code == 128
    assert "SECRET" not in ended.err.upper()


def test_failover_gives_each_policy_its_options(pinwheel, built, tmp_path, monkeypatch):
    tables = '[balancers.health_aware]\nsilence = 1\n[balancers."local_policy:policy"]\nspeed = 2'
    (tmp_path / "etcd.toml").write_text(tables)
    monkeypatch.setenv("ETCD_PINWHEEL_CONFIG", "etcd.toml")
    names = ["local_policy:policy", "round_robin"]
    ended = pinwheel("failover", "--for=100ms", "-w=json", *(f"--balancer={n}" for n in names))
    assert [each["balancer"] for each in ended.json["balancers"]] == names
    assert built() == [{"speed": 2}]
