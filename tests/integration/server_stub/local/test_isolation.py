"""``pytest --etcd-isolate`` and the fixtures, in a shell that points at a real cluster."""

import re
import select
import shutil
import socket

import pytest

from etcd_pinwheel.testing import ReservedPorts
from tests.support.paths import ROOT

pytestmark = pytest.mark.process

FILE = re.compile(r"^```python\n(# (\S+\.py)\n.*?)^```$", re.MULTILINE | re.DOTALL)
INI = """
[pytest]
addopts = -p no:cacheprovider -p no:hypothesispytest -p no:anyio
asyncio_mode = auto
asyncio_default_fixture_loop_scope = function
filterwarnings = error
"""


@pytest.fixture(autouse=True)
def real_cluster(pytester, monkeypatch, default_transport):
    """Stand in for the developer's etcd, and fail the test if anything connects to it."""
    pytester.makeini(INI)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        endpoint = f"127.0.0.1:{listener.getsockname()[1]}"
        monkeypatch.setenv("ETCD_PINWHEEL_ENDPOINTS", endpoint)
        yield endpoint
        assert not select.select([listener], [], [], 0)[0], "a client connected to the real cluster"


def test_clients_are_redirected_and_the_store_is_reset(pytester, monkeypatch):
    for file in ROOT.glob("tests/data/isolated_project/*.py"):
        shutil.copy(file, pytester.path)  # copytree() needs CopyFile2, which Wine lacks
    ports = ReservedPorts(2)
    monkeypatch.setenv("FREE_PORTS", " ".join(map(str, ports.numbers)))
    temporary = pytester.mkdir("temporary")
    monkeypatch.setenv("TMPDIR", str(temporary))
    result = pytester.runpytest_subprocess(
        "--etcd-isolate", "-p", "early_plugin", "check_redirection.py", "check_reset.py"
    )
    assert result.ret == pytest.ExitCode.OK
    assert (pytester.path / "exit.txt").read_text() == "served"
    assert list(temporary.iterdir()) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        pytest.param((), id="plain"),
        pytest.param(("-n2", "--dist=each"), marks=pytest.mark.slow, id="xdist"),
    ],
)
def test_the_manual_tests_its_flask_application(pytester, options):
    pages = ("docs/client/testing.md", "docs/integrations/frameworks.md")
    files = {name: code for page in pages for code, name in FILE.findall((ROOT / page).read_text())}
    pytester.makepyfile(app=files["app.py"], test_app=files["test_app.py"])
    pytester.makeconftest("from app import etcd; assert etcd.counter('imports').add(1) == 1")
    pytester.makeini(f"{INI}etcd_isolate = true")
    pytester.runpytest_subprocess(*options).assert_outcomes(passed=4 if options else 2)


@pytest.mark.slow
def test_fixtures_ignore_the_connection_settings_of_the_shell(pytester, monkeypatch, real_cluster):
    variables = {
        "CONFIG": str(pytester.makefile(".toml", 'cluster_id = "7"\nserver_name = "production"')),
        "CA": "missing.pem",
        "USERNAME": "app",
        "PASSWORD_FILE": "missing",
        "PROXY": f"http://{real_cluster}",
        "TRANSPORT": "grpcio",
    }
    for name, value in variables.items():
        monkeypatch.setenv(f"ETCD_PINWHEEL_{name}", value)
    pytester.makepyfile(
        """
        import pytest

        async def test_local(etcd_client, etcd_async_client):
            etcd_client.put("key")
            assert await etcd_async_client.get("key")
            assert etcd_client.config.transport == "grpcio"

        @pytest.mark.etcd_simulation
        async def test_simulated(etcd_async_client):
            await etcd_async_client.put("key")
        """
    )
    pytester.runpytest_subprocess().assert_outcomes(passed=2)


@pytest.mark.slow
def test_a_missing_server_extra_stops_the_run(pytester):
    pytester.makepyfile(lmdb="raise ModuleNotFoundError('No module named lmdb', name='lmdb')")
    pytester.makeconftest("from etcd_pinwheel import Client; Client().put('key')")
    result = pytester.runpytest_subprocess("--etcd-isolate")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["*--etcd-isolate: *lmdb; install the server's dependencies: *"])


@pytest.mark.slow
def test_a_client_from_before_the_options_stops_the_run(pytester):
    pytester.makepyfile(plugin="from etcd_pinwheel import Client; etcd = Client()")
    result = pytester.runpytest_subprocess("--etcd-isolate", "-p", "plugin")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines(["*--etcd-isolate cannot redirect <Client *"])
