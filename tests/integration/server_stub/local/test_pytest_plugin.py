"""The pytest plugin's fixtures, in a separate run of pytest."""

import re
import shlex
import subprocess
import sys

import pytest

from tests.support.async_plugins import COMBINATIONS
from tests.support.effort import scaled
from tests.support.paths import ROOT

pytestmark = pytest.mark.process

PAGE = ROOT / "docs" / "client" / "testing.md"
FILE = re.compile(r"^```python\n(# (\S+\.py)\n.*?)^```$", re.MULTILINE | re.DOTALL)
QUIET = ("-p", "no:cacheprovider", "-p", "no:asyncio", "-W", "error")


def test_the_documented_example_runs(pytester: pytest.Pytester) -> None:
    files = {name: code for code, name in FILE.findall(PAGE.read_text())}
    for name in ("test_jobs.py", "conftest.py"):
        (pytester.path / name).write_text(files[name])
    pytester.runpytest_subprocess(*QUIET, "--strict-markers").assert_outcomes(passed=2)


@pytest.mark.slow
@pytest.mark.usefixtures("default_transport")
@pytest.mark.timeout(600)  # a thorough run simulates 20 seeds, on a third of a core
def test_the_documented_seed_exposes_the_unfenced_write_and_fencing_fixes_it(pytester):
    page = PAGE.read_text()
    unfenced, test, fenced = (code for code, name in FILE.findall(page) if "invoices" in name)
    replay = shlex.split(re.search(r"Replay: python -m pytest (.*)", page)[1])
    pytester.makepyfile(invoices=unfenced, test_invoices=test)
    pytester.runpytest_subprocess(*QUIET, *replay).stdout.re_match_lines([r"E +assert \d+ == "])
    pytester.makepyfile(invoices=fenced)
    pytester.runpytest_subprocess(*QUIET, *scaled(replay, [])).assert_outcomes(passed=scaled(1, 20))


@pytest.mark.slow
def test_markers_set_the_options(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import pytest
        from etcd_pinwheel.server_stub.local import LocalMember

        pytestmark = pytest.mark.etcd_options("--max-txn-ops=10", size=2, partitions=True)

        def test_module(etcd_cluster):
            assert len(etcd_cluster) == 2
            assert etcd_cluster.bytes_sent(*etcd_cluster) > 0
            assert not isinstance(etcd_cluster[0], LocalMember)

        @pytest.mark.etcd_options("--max-request-bytes=1000", size=1, processes=True)
        class TestClass:
            def test_one(self, etcd_cluster):
                assert len(etcd_cluster) == 1
                member = etcd_cluster[0]
                assert isinstance(member, LocalMember)
                assert member.flags == ("--max-txn-ops=10", "--max-request-bytes=1000")

            def test_member(self, etcd_member):
                assert isinstance(etcd_member, LocalMember)
        """
    )
    pytester.runpytest_subprocess(*QUIET).assert_outcomes(passed=3)


@pytest.mark.slow
def test_a_client_of_the_member_or_of_the_cluster(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import pytest

        def test_member(etcd_client, etcd_member):
            etcd_client.put("k", "v")
            assert list(etcd_client.endpoints)[0].endswith(etcd_member.endpoint)

        def test_cluster(etcd_cluster, etcd_client):
            etcd_client.put("k", "v", timeout=30)
            assert len(etcd_client.endpoints) == 3

        def test_own_loop(etcd_async_client):
            import asyncio

            assert asyncio.run(etcd_async_client.get("k", timeout=30)) is None
        """
    )
    pytester.runpytest_subprocess(*QUIET).assert_outcomes(passed=3)


@pytest.mark.slow
@pytest.mark.parametrize(("options", "mark"), COMBINATIONS)
def test_the_async_client_connects_with_tls_and_is_closed(pytester, run_pytest, options, mark):
    pytester.makepyfile(
        f"""
        import pytest

        pytestmark = {mark}

        @pytest.fixture
        def no_lease_remains(etcd_client):
            yield
            assert etcd_client.leases.list(timeout=30) == ()

        @pytest.mark.etcd_options(tls=True)
        async def test_member(no_lease_remains, etcd_async_client):
            lease = await etcd_async_client.lease(600, timeout=30).open()
            assert await etcd_async_client.leases.list(timeout=30) == (lease.id,)

        @pytest.mark.etcd_options(tls=True, size=1)
        async def test_cluster(etcd_async_client, etcd_cluster):
            assert await etcd_async_client.get("k", timeout=30) is None
            assert list(etcd_async_client.endpoints) == ["https://" + etcd_cluster[0].endpoint]
        """
    )
    run_pytest(*options).assert_outcomes(passed=2)


@pytest.mark.slow
def test_a_session_shares_its_members(pytester: pytest.Pytester) -> None:
    pytester.makeconftest(
        """
        import pytest

        @pytest.fixture(scope="session")
        def etcd_session_options():
            return {"flags": ["--max-txn-ops=7"], "size": 1}
        """
    )
    pytester.makepyfile(
        """
        import pytest

        seen = []

        @pytest.mark.parametrize("turn", [1, 2])
        def test_it(etcd_session_cluster, etcd_session_member, turn):
            assert etcd_session_cluster[0].flags == ("--max-txn-ops=7",)
            assert len(etcd_session_cluster) == 1
            seen.append((etcd_session_cluster.endpoints, etcd_session_member.endpoint))
            assert len(seen) == turn
            assert seen[0] == seen[-1]
        """
    )
    pytester.runpytest_subprocess(*QUIET).assert_outcomes(passed=2)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("package", ["client", "server_stub.local", "server_stub.simulation"])
def test_the_plugin_imports_nothing_until_it_is_used(package):
    heavy = "{'anyio', 'asyncio', 'google.protobuf', 'grpc', 'lmdb', 'pytest_asyncio', 'ssl'}"
    program = (
        "import sys, pytest; before = set(sys.modules);"
        f"import etcd_pinwheel.{package}.pytest_plugin;"
        f"assert not {heavy} & (set(sys.modules) - before);"
        "assert len(set(sys.modules) - before) < 10, set(sys.modules) - before"
    )
    subprocess.run([sys.executable, "-c", program], check=True)
