"""The public dataclasses work with mocks and serializers."""

import dataclasses
import inspect
import io
import subprocess
import sys
from importlib import import_module
from unittest import mock

import pytest
from ruamel.yaml import YAML

from etcd_pinwheel import Config
from etcd_pinwheel.balancers import HealthAwareOptions
from tests.support.promises.surface import MODULES

CLASSES = {
    name: value
    for module in map(import_module, MODULES)
    for name in getattr(module, "__all__", ())
    if isinstance(value := getattr(module, name), type) and dataclasses.is_dataclass(value)
}


@pytest.mark.parametrize("cls", CLASSES.values(), ids=CLASSES)
def test_autospec_enforces_the_constructors_signature(cls):
    parameters = inspect.signature(cls).parameters
    mocked = mock.create_autospec(cls)
    assert isinstance(mocked(**dict.fromkeys(parameters)), cls)
    with pytest.raises(TypeError):
        mocked(**dict.fromkeys(parameters), no_such_field=1)


def test_autospec_patches_a_constructor_that_has_never_run():
    program = """
from unittest import mock
from etcd_pinwheel import Endpoint

with mock.patch.object(Endpoint, "__init__", autospec=True, return_value=None) as init:
    endpoint = Endpoint("a:1")
assert init.call_args.args[0] is endpoint
"""
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize(
    "options",
    [Config(), Config(timeout="500ms", balancer_options={"hedge_ratio": 1}), HealthAwareOptions()],
    ids=["Config", "Config with options", "HealthAwareOptions"],
)
def test_a_strict_serializer_accepts_the_options(options):
    YAML(typ="safe").dump(dataclasses.asdict(options), io.StringIO())


def test_no_default_is_a_disguised_number_or_string():
    disguised = {
        field.name
        for cls in CLASSES.values()
        for field in dataclasses.fields(cls)
        if isinstance(field.default, int | float | str)
        and type(field.default).__module__ != "builtins"
    }
    assert not disguised
