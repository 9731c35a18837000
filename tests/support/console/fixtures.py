"""A cluster and its console, shared by the tests of a file. Each test has keys of its own."""

from __future__ import annotations

from contextlib import ExitStack
from functools import cache

import pytest

from etcd_pinwheel import Client

from .served_console import ServedConsole, new_cluster


@pytest.fixture(scope="module", autouse=True)
def own_notes(tmp_path_factory):
    """No test writes into the notes of the user who runs it."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture
def make():
    """Whose members: ``ours`` or ``etcd``. The tests in the browser run on both."""
    return "ours"


@pytest.fixture(scope="module")
def shared():
    """Return a function that enters ``kind(*arguments)`` once for all tests of a file."""
    with ExitStack() as entered:
        yield cache(lambda kind, *arguments: entered.enter_context(kind(*arguments)))


@pytest.fixture
def console_cluster(shared, make):
    return shared(new_cluster, make)


@pytest.fixture
def etcd(console_cluster):
    with Client(console_cluster.endpoints) as client:
        yield client


def allowing_everything(cluster):
    return ServedConsole(cluster.endpoints, write=True, name="shop")


@pytest.fixture
def served(shared, console_cluster):
    """The console, with everything allowed, of a cluster called ``shop``."""
    return shared(allowing_everything, console_cluster)
