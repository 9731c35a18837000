"""The etcd_simulation marker, in a separate run of pytest."""

import re
import subprocess

import pytest

from tests.support.async_plugins import ANYIO, ASYNCIO, COMBINATIONS

pytestmark = pytest.mark.process


def collected(result):
    return [line.partition("::")[2] for line in result.outlines if "::" in line]


@pytest.mark.slow
@pytest.mark.parametrize(("options", "mark"), COMBINATIONS)
def test_with_an_async_plugin_only_marked_tests_are_simulated(pytester, run_pytest, options, mark):
    pytester.makepyfile(
        f"""
        import asyncio
        import pytest

        pytestmark = {mark}

        async def test_before():
            assert type(asyncio.get_running_loop()).__module__.startswith("asyncio")

        @pytest.mark.etcd_simulation(seeds=2, size=1)
        async def test_simulated(etcd_async_client):
            await etcd_async_client.put("k", "v", ttl=130)
            await asyncio.sleep(135)
            assert await etcd_async_client.get("k") is None

        async def test_after():
            await test_before()
        """
    )
    run_pytest(*options).assert_outcomes(passed=4)


@pytest.mark.slow
def test_without_an_async_plugin_marks_and_fixtures_work_as_usual(pytester, run_pytest):
    pytester.makepyfile(
        """
        import asyncio
        import threading
        import pytest
        from etcd_pinwheel import ClientClosed, EtcdError
        from etcd_pinwheel.testing import SimulatedCluster

        pytestmark = pytest.mark.etcd_simulation("--max-request-bytes=1000", size=2)

        @pytest.fixture
        def ordinary():
            with pytest.raises(RuntimeError, match="no running event loop"):
                asyncio.get_running_loop()
            return "value"

        @pytest.fixture
        def clients():
            yield (clients := [])
            with pytest.raises(ClientClosed, match="the client is closed"):
                asyncio.run(clients[0].get("k"))

        @pytest.fixture
        def namespace(etcd_async_client, clients):
            clients.append(etcd_async_client)
            return etcd_async_client.namespace("app/")

        @pytest.fixture
        def application(namespace):
            return namespace

        async def test_fixtures(application, ordinary, etcd_cluster, etcd_async_client):
            assert isinstance(etcd_cluster, SimulatedCluster)
            await application.put("k", ordinary)
            assert len(etcd_cluster) == len(etcd_async_client.endpoints) == 2
            assert (await etcd_async_client.get("app/k")).value == b"value"
            assert threading.active_count() == 1, "a real cluster would have a thread"

        @pytest.mark.etcd_simulation(seeds=[7])
        class TestClass:
            @pytest.fixture(autouse=True)
            def attach(self, etcd_async_client):
                self.etcd = etcd_async_client

            @pytest.mark.parametrize("length", [2000, 3000])
            async def test_member(self, etcd_member, etcd_seed, length):
                assert etcd_seed == 7
                assert [each.name for each in await self.etcd.members.list()] == [etcd_member.name]
                with pytest.raises(EtcdError, match="too large"):
                    await self.etcd.put("k", "v" * length)

        @pytest.mark.xfail(strict=True, raises=KeyError)
        async def test_xfail_mark(etcd_async_client):
            raise KeyError

        async def test_xfail_call():
            pytest.xfail()

        @pytest.mark.skip
        def test_skip_mark(etcd_client): ...

        async def test_skip_call(etcd_async_client):
            pytest.skip()

        @pytest.mark.etcd_simulation(deadline_seconds=20, faults=True, size=3)
        async def test_deadline(etcd_async_client):
            await asyncio.sleep(21)
        """
    )
    result = run_pytest()
    result.assert_outcomes(passed=3, xfailed=2, skipped=2, failed=1)
    result.stdout.fnmatch_lines(["*--etcd-seed=0*", "FAILED *test_deadline*"])


def test_a_test_that_cannot_be_simulated_fails_in_setup_with_the_fix(pytester, run_pytest):
    pytester.makepyfile(
        """
        import pytest
        import pytest_asyncio

        simulated = pytest.mark.etcd_simulation

        @pytest_asyncio.fixture
        async def database():
            yield

        @pytest.fixture
        async def cache(): ...

        @pytest.fixture
        def dynamic(request):
            return request.getfixturevalue("etcd_cluster")

        @simulated
        class TestMarked:
            def test_sync(self, etcd_async_client): ...
            async def test_blocking(self, etcd_client): ...
            async def test_session(self, etcd_session_cluster): ...
            async def test_both(self, etcd_cluster, etcd_member): ...
            async def test_asyncio(self, database): ...
            async def test_anyio(self, anyio_backend, cache): ...
            async def test_dynamic(self, dynamic): ...

        @pytest.mark.parametrize("value", [pytest.param(1, marks=simulated)])
        async def test_param(value): ...

        def test_unmarked(etcd_seed): ...

        def db(): ...

        db.__module__ = "pytest_django.fixtures"
        db = pytest.fixture(db)

        @simulated
        def test_django(db): ...
        """
    )
    result = run_pytest(*ASYNCIO, *ANYIO)
    result.assert_outcomes(errors=10)
    result.stdout.fnmatch_lines(
        [
            "test_sync*cannot use etcd_async_client*; use etcd_client",
            "test_blocking*cannot use etcd_client*; use etcd_async_client",
            "test_session*cannot use etcd_session_cluster*; use etcd_cluster",
            "test_both*use either etcd_cluster or etcd_member",
            "test_asyncio*cannot use the async fixture 'database'*",
            "test_anyio*cannot use the async fixture 'cache'*",
            "test_dynamic*declare etcd fixtures as arguments*",
            "test_param*must mark a function, class or module*",
            "test_unmarked*marker is required*",
            "test_django*use django_db(transaction=True)",
        ]
    )


@pytest.mark.slow
def test_invalid_marker_arguments_fail_the_collection(pytester, run_pytest):
    problems = {
        "5": "flags must be strings; got 5 (did you mean seeds= or size=?)",
        "seed=5": "has no option 'seed'; use one of: seeds, *",
        "seeds=0": "seeds must be *; got 0",
        "seeds=True": "seeds must be *; got True",
        "seeds='12'": "seeds must be *; got '12'",
    }
    for index, arguments in enumerate(problems):
        code = f"import pytest\n@pytest.mark.etcd_simulation({arguments})\nasync def test_it(): ..."
        pytester.makepyfile(**{f"test_{index}": code})
    result = run_pytest()
    result.assert_outcomes(errors=len(problems))
    result.stdout.fnmatch_lines([f"*test_it: etcd_simulation {each}" for each in problems.values()])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "variable", "seeds"),
    [
        ((), "", [9, 1]),
        (("--etcd-seeds=3",), "", [9, 1, 0, 2]),
        (("--etcd-seeds=20:22",), "", [9, 1, 20, 21]),
        ((), "5", [5]),
        (("--etcd-seed=0", "--etcd-seeds=3"), "5", [0]),
    ],
)
def test_each_selected_seed_is_one_test(
    pytester, run_pytest, monkeypatch, options, variable, seeds
):
    monkeypatch.setenv("PINWHEEL_SEED", variable)
    pytester.makepyfile(
        """
        import pytest

        pytestmark = pytest.mark.etcd_simulation(seeds=iter([9, 1]))

        @pytest.fixture(params=["asyncio", "trio"])
        def anyio_backend(request):
            return request.param

        async def test_a(): ...

        @pytest.mark.anyio
        async def test_b(): ...
        """
    )
    result = run_pytest("--collect-only", "-q", *ANYIO, *options)
    assert collected(result) == [f"test_{name}[seed{seed}]" for name in "ab" for seed in seeds]


@pytest.mark.slow
@pytest.mark.parametrize("value", ["0", "many", "5:5"])
def test_an_invalid_seed_range_is_a_usage_error(run_pytest, value):
    result = run_pytest(f"--etcd-seeds={value}")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines([f"*must be a positive count*; got '{value}'"])


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        pytest.param((), id="one-process"),
        pytest.param(
            ("-p", "xdist.plugin", "-n2", "--dist=loadgroup"), id="xdist", marks=pytest.mark.slow
        ),
    ],
)
def test_the_printed_command_replays_only_the_failure(pytester, run_pytest, options):
    code = """
        import asyncio
        import pytest

        @pytest.mark.xdist_group("group")
        @pytest.mark.etcd_simulation(size=1)
        class TestClass:
            @pytest.mark.parametrize("text", ["it's a $name::[é]", "other"])
            async def test_it(self, etcd_async_client, etcd_seed, text):
                lease = await etcd_async_client.leases.grant(60)
                if etcd_seed == 41 and text != "other":
                    pytest.fail(f"lease {lease.id} at {asyncio.get_running_loop().time()}")
        """
    pytester.makepyfile(**{"my tests/test_replay": code})
    paths = ("my tests", "--rootdir", "my tests")
    result = run_pytest("-omarkers=xdist_group", *paths, "--etcd-seeds", "41:42", *options)
    result.assert_outcomes(passed=3, failed=1)
    output = result.stdout.str()
    command = re.search(r"\S+ -m pytest .*--etcd-seed=41", output)[0]
    replayed = subprocess.run(command, shell=True, capture_output=True, text=True).stdout
    assert "= 1 failed in" in replayed
    assert re.search(r"lease \d+ at \S+", output)[0] in replayed
    assert command in replayed


@pytest.mark.slow
def test_real_and_simulated_clients_treat_variables_alike(pytester, run_pytest, monkeypatch):
    variables = {
        "NAMESPACE": "shop/",
        "TIMEOUT": "7s",
        "BALANCER": "round_robin",
        "TRANSPORT": "grpcio",
        "ENDPOINTS": "127.0.0.1:1",
        "USERNAME": "root",
        "PASSWORD": "secret",
        "CLUSTER_ID": "1",
    }
    for name, value in variables.items():
        monkeypatch.setenv(f"ETCD_PINWHEEL_{name}", value)
    pytester.makepyfile(
        """
        from dataclasses import replace

        import pytest

        configs = []

        def check(client):
            configs.append(replace(client.config, endpoints="localhost", transport="auto"))
            assert configs[-1] == configs[0]
            assert (client.config.timeout, client.config.username) == (7, None)

        def test_real(etcd_client):
            check(etcd_client)

        @pytest.mark.etcd_simulation(size=1)
        def test_plain(etcd_client):
            check(etcd_client)
            etcd_client.put("color", "blue")

        @pytest.mark.etcd_simulation(size=1)
        async def test_async(etcd_async_client):
            check(etcd_async_client)
            await etcd_async_client.put("color", "blue")
        """
    )
    run_pytest().assert_outcomes(passed=3)


@pytest.mark.slow
def test_an_isolated_simulated_client_takes_the_urls_namespace(pytester, run_pytest, monkeypatch):
    monkeypatch.setenv("ETCD_PINWHEEL_ENDPOINTS", "etcd://127.0.0.1:2379?namespace=shop/")
    pytester.makepyfile(
        """
        import pytest
        from etcd_pinwheel import Client

        @pytest.mark.etcd_simulation(size=1)
        def test_plain(etcd_client):
            etcd_client.put("color", "blue")
            with Client() as application:
                assert application.get("color")
        """
    )
    run_pytest("--etcd-isolate").assert_outcomes(passed=1)
