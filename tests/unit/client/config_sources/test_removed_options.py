"""A removed option of health_aware is ignored with one warning, whatever its source."""

import copy
import json
import pickle
import warnings
from dataclasses import replace

import pytest

from etcd_pinwheel import AsyncClient, Client, ConfigError
from etcd_pinwheel.balancers import HealthAware, HealthAwareOptions
from etcd_pinwheel.client.balancing import BUILT_IN

pytestmark = pytest.mark.usefixtures("no_variables")

ENDPOINT = "127.0.0.1:1"
OPTIONS = {"silence": "1s", "hedge_ratio": 0.5, "eject_after": 3}
TEXT = "health_aware ignores removed options; delete from your settings: eject_after, silence"
FILES = {
    "flat.toml": '[balancer_options]\nsilence = "1s"\nhedge_ratio = 0.5\neject_after = 3',
    "table.yaml": f"balancers:\n  health_aware: {json.dumps(OPTIONS)}",
    "flat.json": json.dumps({"balancer_options": OPTIONS}),
}
CUSTOM = replace(
    BUILT_IN["health_aware"],
    balancer=lambda random, options: HealthAware(random, HealthAwareOptions.of(options)),
    name="custom",
)


def reported(caught):
    return [(each.category, str(each.message), each.filename) for each in caught]


@pytest.mark.parametrize(
    "create", [lambda: HealthAwareOptions(**OPTIONS), lambda: HealthAwareOptions.of(OPTIONS)]
)
def test_an_options_object_warns_once(create):
    with pytest.warns(FutureWarning) as caught:
        options = create()
    assert reported(caught) == [(FutureWarning, TEXT, __file__)]
    copies = [replace(options), copy.deepcopy(options), pickle.loads(pickle.dumps(options))]
    assert copies == [HealthAwareOptions(hedge_ratio=0.5)] * 3


@pytest.fixture(params=["argument", "variable", "url", *FILES])
def settings(request, tmp_path, monkeypatch):
    """Return the arguments of a client that gets the options from one source."""
    pairs = [f"{name}={value}" for name, value in OPTIONS.items()]
    match request.param:
        case "argument":
            return {"endpoints": ENDPOINT, "balancer_options": OPTIONS}
        case "variable":
            monkeypatch.setenv("ETCD_PINWHEEL_BALANCER_OPTIONS", ",".join(pairs))
            return {"endpoints": ENDPOINT}
        case "url":
            query = "&".join(f"balancer_options.{pair}" for pair in pairs)
            return {"endpoints": f"etcd://{ENDPOINT}?{query}"}
        case name:
            (tmp_path / name).write_text(FILES[name])
            return {"endpoints": ENDPOINT, "config": tmp_path / name}


@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_a_client_warns_once(api, settings):
    with pytest.warns(FutureWarning) as caught:
        etcd = api(**settings)
    assert reported(caught) == [(FutureWarning, TEXT, __file__)]
    # A further warning would be an error
    copy.copy(etcd.with_options(timeout=1).namespace("app/"))


def test_a_custom_policy_warns_once_about_a_file_for_the_default_policy(tmp_path):
    (tmp_path / "etcd.toml").write_text(FILES["flat.toml"])
    # Its options are also tried beforehand, and Python shows a repeated warning once
    with warnings.catch_warnings(record=True, action="default") as caught:
        Client(ENDPOINT, config=tmp_path / "etcd.toml", balancer=CUSTOM)
    assert reported(caught) == [(FutureWarning, TEXT, __file__)]


@pytest.mark.parametrize("policy", ["round_robin", replace(BUILT_IN["round_robin"], name="custom")])
def test_a_policy_that_does_not_get_the_options_does_not_warn(tmp_path, policy):
    (tmp_path / "etcd.toml").write_text("[balancer_options]\nslow_start = 5")
    etcd = Client(ENDPOINT, config=tmp_path / "etcd.toml", balancer=policy)
    assert etcd.config.balancer_options == {}


def test_a_misspelled_option_is_an_error_that_names_no_removed_option():
    with pytest.raises(ConfigError, match="no option 'silense'; valid options: probe_") as raised:
        Client(ENDPOINT, balancer_options={"silense": 1})
    assert "silence" not in str(raised.value)
    with pytest.raises(TypeError, match=r"unexpected keyword argument 'silense'$"):
        HealthAwareOptions(silense=1)
