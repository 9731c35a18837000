"""The benchmark of what happens inside a cluster finds the steps of a call."""

from pathlib import Path

import pytest

from benchmarks.operations.request_paths.__main__ import calls_table, replacement_table
from benchmarks.operations.request_paths.capture import CLIENT, Message
from benchmarks.operations.request_paths.diagram import draw
from benchmarks.operations.request_paths.replacement import Replacement
from benchmarks.operations.request_paths.run import Typical
from benchmarks.operations.request_paths.steps import PATHS, VALUE_BYTES, times

MEMBERS = ("a", "b", "c")
AT_LEADER, AT_FOLLOWER, *_, SERIALIZABLE = PATHS
BIG, SMALL = VALUE_BYTES + 50, 40


def messages(*sent: tuple[str, str, int]) -> list[Message]:
    """One message a second."""
    return [Message(float(at), *each) for at, each in enumerate(sent)]


def test_the_first_follower_to_confirm_counts() -> None:
    put = messages(
        (CLIENT, "a", BIG),
        ("a", CLIENT, SMALL),  # not the response: a window update
        ("a", "b", SMALL),  # a heartbeat
        ("a", "b", BIG),
        ("a", "c", BIG),
        ("c", "a", SMALL),
        ("b", "a", SMALL),
        ("a", CLIENT, SMALL),
    )
    assert times(AT_LEADER, "a", "a", MEMBERS, put) == [0, 4, 5, 7]


def test_a_follower_forwards_a_put() -> None:
    put = messages(
        (CLIENT, "b", BIG),
        ("b", "a", BIG),
        ("a", "b", BIG),
        ("b", "a", SMALL),
        ("a", "b", SMALL),
        ("b", CLIENT, SMALL),
    )
    assert times(AT_FOLLOWER, "a", "b", MEMBERS, put) == [0, 1, 2, 3, 4, 5]
    assert times(AT_FOLLOWER, "a", "b", MEMBERS, put[:-1]) is None


@pytest.mark.slow
def test_results_are_tabulated_and_plotted(tmp_path: Path) -> None:
    typical = [
        Typical(path, tuple(map(float, range(1, len(path.steps) + 1))), 10.0) for path in PATHS
    ]
    table = calls_table({"etcd": typical})
    assert table.rows[0] == ("put, sent to the leader", "etcd", "7.0", "1.0", "1.0", "1.0", "10.0")
    assert table.rows[-1][3:5] == ("", "")
    replaced = replacement_table({"etcd": [Replacement(100, 0.1, 5.0, 2.0, 0.04)]})
    assert replaced.rows == [("100 MB", "etcd", "0.1", "5.0", "2.0", "0.0")]
    drawn = draw(tmp_path / "drawn.svg", "etcd", typical).read_text()
    assert drawn.count("sent to") == len(PATHS)
    assert drawn.count(">10.0 ms<") == len(PATHS)
