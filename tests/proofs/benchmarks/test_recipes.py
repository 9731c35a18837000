"""A short run of the benchmark of recipes, and its checks of each result."""

import json
import shutil
from contextlib import AsyncExitStack, nullcontext

import pytest

from benchmarks.client.recipes import __main__ as command
from benchmarks.client.recipes import worker
from benchmarks.client.recipes.run import GO, OURS, ROWS
from benchmarks.support import pages, report, third_party_clients
from etcd_pinwheel import AsyncClient, AsyncSharedCounter, AsyncTransaction
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.builds import prebuilt

pytestmark = pytest.mark.process


@prebuilt
def go_recipes(directory):
    if shutil.which("go") is None:
        pytest.skip("needs Go")
    return third_party_clients.go_program(GO.script)


@pytest.mark.real_etcd
@pytest.mark.timeout(300)
def test_a_quick_run_measures_every_row(go_recipes, tmp_path, monkeypatch):
    monkeypatch.setattr(report, "RESULTS", tmp_path)
    command.main(["--quick"])
    (results,) = tmp_path.glob("*.json")
    samples = [command.Sample(**each) for each in json.loads(results.read_text())["samples"]]
    assert [(each.row, each.participants, each.contender) for each in samples] == [
        (row.title, size, contender.title)
        for row in ROWS.values()
        for size in command.QUICK_SIZES
        for contender in row.contenders
    ]
    assert all(min(each.rate, each.writes, each.messages) > 0 for each in samples)

    by_side = {(each.row, each.contender): each for each in samples}
    for contender in OURS, GO:
        # Known costs, which would be higher if the counts included the preparation
        assert by_side["Lock", contender.title].writes == pytest.approx(2, abs=0.2)
        assert by_side["Barrier", contender.title].writes == pytest.approx(2 / 12, abs=0.2)
    assert by_side["Watch cache", OURS.title].events == 1

    (block,) = pages.blocks("recipes", {}, command.tables(samples)).values()
    page = pages.replace_measured((pages.PAGES / "recipes.md").read_text(), block, "recipes")
    assert page.count("| Lock | 12 |") == 2


async def do_nothing(*arguments, **options):
    return 0


def admit_all(*arguments, **options):
    return nullcontext()


@pytest.mark.parametrize(
    ("workload", "owner", "method", "broken"),
    [
        ("lock", AsyncClient, "lock", admit_all),
        ("rw_lock", AsyncClient, "lock", admit_all),
        ("semaphore", AsyncClient, "semaphore", admit_all),
        ("double_barrier", AsyncClient, "double_barrier", admit_all),
        ("once", AsyncClient, "once", do_nothing),
        ("counter", AsyncSharedCounter, "add", do_nothing),
        ("transact", AsyncTransaction, "put", lambda *arguments: None),
    ],
)
async def test_a_broken_recipe_fails_its_run(workload, owner, method, broken, monkeypatch):
    async def run_on(endpoint):
        async with AsyncExitStack() as stack:
            run = worker.Run("broken", 0, stack)
            await run.connect(endpoint, participants=12, connections=1)
            async with worker.WORKLOADS[workload](run) as measure:
                await measure()

    monkeypatch.setattr(owner, method, broken)
    with LocalMember() as member, pytest.raises(worker.WrongResult):
        await run_on(member.endpoint)


@pytest.mark.parametrize("partial", [["--quick"], ["--only", "lock"]])
def test_a_partial_run_cannot_replace_the_published_results(partial, capsys):
    with pytest.raises(SystemExit):
        command.parse(["--write-docs", *partial])
    assert "needs a full run" in capsys.readouterr().err
