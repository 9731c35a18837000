"""The combinations of async plugins that a user's pytest run may have."""

import pytest

ISOLATED = (
    *("-p", "etcd_pinwheel.server_stub.local.pytest_plugin"),
    *("-p", "etcd_pinwheel.client.pytest_plugin"),
    *("-p", "no:cacheprovider", "-W", "error", "--strict-markers"),
)
ASYNCIO = ("-p", "pytest_asyncio.plugin", "-o", "asyncio_default_fixture_loop_scope=function")
ANYIO = ("-p", "anyio.pytest_plugin")
_AUTO = "--asyncio-mode=auto"


def _slow(name, options, mark):
    return pytest.param(options, mark, id=name, marks=pytest.mark.slow)


COMBINATIONS = [
    pytest.param((*ASYNCIO, *ANYIO), "pytest.mark.asyncio", id="both-asyncio-marker"),
    pytest.param((*ASYNCIO, *ANYIO), "pytest.mark.anyio", id="both-anyio-marker"),
    _slow("both-claim-the-test", (*ASYNCIO, *ANYIO, _AUTO), "pytest.mark.anyio"),
    _slow("both-claim-the-test-reversed", (*ANYIO, *ASYNCIO, _AUTO), "pytest.mark.anyio"),
    _slow("asyncio-strict", ASYNCIO, "pytest.mark.asyncio"),
    _slow("asyncio-auto", (*ASYNCIO, _AUTO), "[]"),
    _slow("asyncio-module-loop", ASYNCIO, "pytest.mark.asyncio(loop_scope='module')"),
    _slow("anyio-marker", ANYIO, "pytest.mark.anyio"),
    _slow("anyio-auto", (*ANYIO, "-o", "anyio_mode=auto"), "[]"),
]
"""Pairs of pytest options and the source of a module's ``pytestmark``."""


@pytest.fixture
def run_pytest(pytester, monkeypatch):
    """Run pytest in a subprocess, with only our plugins and those in the arguments."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.delenv("PINWHEEL_SEED", raising=False)
    return lambda *options: pytester.runpytest_subprocess(*ISOLATED, *options)
