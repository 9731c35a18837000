"""A cluster and its console, shared by the tests of a module. Each test uses separate keys."""

from contextlib import ExitStack
from functools import cache

import pytest

from etcd_pinwheel import Client

from .served_console import ServedConsole, new_cluster


@pytest.fixture(scope="module", autouse=True)
def own_notes(tmp_path_factory):
    """Keep the console's state files out of the developer's home directory."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture
def server_kind():
    """The server to test against: ``ours`` for the bundled server, or ``etcd``."""
    return "bundled"


@pytest.fixture(scope="module")
def shared():
    """Return a function that enters ``kind(*arguments)`` once per module."""
    with ExitStack() as entered:
        yield cache(lambda kind, *arguments: entered.enter_context(kind(*arguments)))


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(new_cluster, server_kind)


@pytest.fixture
def etcd(console_cluster):
    with Client(console_cluster.endpoints) as client:
        yield client


def allowing_everything(cluster):
    return ServedConsole(cluster.endpoints, write=True, name="shop")


@pytest.fixture
def served(shared, console_cluster):
    """A writable console for a cluster named ``shop``."""
    return shared(allowing_everything, console_cluster)
