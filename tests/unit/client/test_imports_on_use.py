"""Importing the client loads what every program needs; the rest waits until it is used."""

import inspect
import subprocess
import sys
import typing

import pytest

import etcd_pinwheel

NOT_AT_THE_START = (
    *("asyncio", "difflib", "grpc", "hashlib", "ssl", "structlog", "tempfile", "tomllib"),
    "etcd_pinwheel.client.doctor",
    "etcd_pinwheel.client.operations.maintenance",
    "etcd_pinwheel.client.interceptors.read_batching",
    "etcd_pinwheel.client.streams.stream",
    "etcd_pinwheel.client.recipes.mirroring",
    "etcd_pinwheel.client.recipes.discovery",
    "etcd_pinwheel.client.recipes.configuration.release",
    "etcd_pinwheel.client.sync.election",
    "etcd_pinwheel.client.sync.lock",
    "etcd_pinwheel.client.sync.recipes.settings",
    "etcd_pinwheel.client.telemetry.metrics",
    "etcd_pinwheel.client.telemetry.record",
)


@pytest.mark.usefixtures("no_coverage_in_children")
def test_a_client_loads_no_recipe_and_no_library_that_it_may_not_need() -> None:
    program = (
        "import sys; sys.modules['tornado'] = None;"  # tenacity loads it, with asyncio, if it can
        "import tenacity; before = set(sys.modules);"
        "from etcd_pinwheel import Client; Client(transport='auto').close();"
        f"assert not (loaded := {set(NOT_AT_THE_START)!r} & set(sys.modules) - before), loaded"
    )
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize("name", ["AsyncClient", "AsyncNamespace", "Client", "Namespace"])
def test_annotations_of_public_methods_can_be_resolved(name: str) -> None:
    owner = getattr(etcd_pinwheel, name)
    for attribute, method in inspect.getmembers(owner, inspect.isroutine):
        if not attribute.startswith("_"):
            function = getattr(method, "func", method)  # a cached_property has one
            assert "return" in typing.get_type_hints(function), attribute


def test_annotations_that_name_a_type_parameter_of_a_public_class_can_be_resolved():
    public = [getattr(etcd_pinwheel, name) for name in etcd_pinwheel.__all__]
    owners = {base for each in public if inspect.isclass(each) for base in each.__mro__}
    generic = [each for each in owners if each.__module__.startswith("etcd_pinwheel")]
    generic = [each for each in generic if each.__type_params__]
    assert etcd_pinwheel.Mirror in generic
    for owner in generic:
        for member in vars(owner).values():
            if inspect.isfunction(function := getattr(member, "fget", member)):
                typing.get_type_hints(function)


@pytest.mark.usefixtures("no_coverage_in_children")
def test_the_exit_is_silent_if_the_modules_were_removed():
    program = (
        "import sys, unittest.mock\n"
        "with unittest.mock.patch.dict(sys.modules):\n"
        "    from etcd_pinwheel import Client\n"
        "    etcd = Client('127.0.0.1:1', transport='http2')\n"
    )
    done = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True)
    assert done.stderr == b""
