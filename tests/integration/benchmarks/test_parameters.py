"""The benchmark of etcd's parameters: tables, picture, a small run."""

import threading
from itertools import product
from pathlib import Path
from typing import Self

import pytest

from benchmarks.operations.parameters import elections, history, quota, snapshots
from benchmarks.operations.parameters.servers import BUNDLED, ETCD, LABELS

BOTH = (ETCD, BUNDLED)


class Dying:
    """A cluster, its leader and a client; the leader takes writes until it is dead."""

    def __init__(self, *_: object, **__: object) -> None:
        self.is_alive = True
        self.taken = threading.Semaphore(0)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.restart()

    endpoints = ()
    wait_for_leader = __enter__

    def put(self, _key: str, _value: str) -> None:
        if not self.is_alive:
            raise ConnectionError
        self.taken.release()

    def kill(self) -> None:
        self.taken = threading.Semaphore(0)
        for _ in range(2):
            self.taken.acquire()
        self.is_alive = False
        self.reviving = threading.Timer(0.05, self.restart)
        self.reviving.start()

    def restart(self) -> None:
        self.is_alive = True


def test_a_write_accepted_by_a_dying_leader_does_not_end_the_outage(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    dying = Dying()
    for name in ("cluster", "Client"):
        monkeypatch.setattr(elections, name, lambda *_, **__: dying)
    for _ in elections.outages(ETCD, elections.TIMINGS[0], 1):
        assert dying.is_alive
    dying.reviving.join()


def test_parameter_results_are_tabulated() -> None:
    killed = elections.table({key: [1.0, 1.2, 3.0] for key in product(BOTH, elections.TIMINGS)})
    assert killed.rows[0] == ("20 ms, 200 ms", "1.2 s", "3.0 s", "1.2 s", "3.0 s")
    weight = snapshots.Footprint(62.2, 0.14)
    kept = snapshots.table(dict.fromkeys(product(BOTH, snapshots.COUNTS), weight), 15_000)
    assert kept.rows[0] == ("1,000", "62 MB", "0.14 s", "62 MB", "0.14 s")
    steps = [quota.Step("full", 18.1, "no space"), quota.Step("`defrag`", 1.0, "")]
    assert quota.table({ETCD: steps, BUNDLED: steps}).rows == [
        ("full", "18 MB", "18 MB", "no space"),
        ("`defrag`", "1 MB", "1 MB", "Succeeds"),
    ]


def test_store_sizes_are_plotted(tmp_path: Path) -> None:
    sizes = {
        (server, kept): [size * second for second in range(1, 9)]
        for server in BOTH
        for kept, size in ((history.ALL, 2.0), (history.COMPACTED, 1.0))
    }
    assert history.table(sizes).rows[0] == (f"{ETCD}, {history.ALL}", "4 MB", "16 MB")
    drawn = history.draw(tmp_path / "sizes.svg", sizes).read_text()
    assert all(f">{name}<" in drawn for name in (*LABELS.values(), *history.FLAGS))
