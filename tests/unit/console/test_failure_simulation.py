"""The failure simulation and the cluster diagram."""

import pytest

from etcd_pinwheel.console.screens.overview.diagram import diagram_of
from etcd_pinwheel.console.screens.overview.failure_simulation import consequence, without
from tests.support.console.member_statuses import cluster


@pytest.mark.parametrize(
    ("members", "stopped", "expected"),
    [
        ("Lff", "alder", [["if-moved", ["birch", "cedar"]]]),
        ("Lff", "birch", [["if-same"]]),
        ("Lff", "birch cedar", [["if-over", 1]]),
        ("Lfb", "alder", [["if-moved", ["birch"]], ["if-waits", "cedar"]]),
        ("Lfb", "birch", [["if-waits", "cedar"]]),
        ("Lfb", "cedar", [["if-same"]]),
        ("Lfd", "birch", [["if-over", 1]]),
        ("Lfd", "cedar", [["if-down", 1]]),
        ("Ldd", "alder", [["if-over-now"]]),
        ("L", "alder", [["if-over", 0]]),
        ("Lf", "birch", [["if-over", 1]]),
        ("Ll", "birch", [["if-learner"]]),
        ("Ll", "alder", [["if-over", 1]]),
        ("Lffl", "alder dogwood", [["if-moved", ["birch", "cedar"]]]),
        ("Lffff", "alder birch", [["if-moved", ["cedar", "dogwood", "elder"]]]),
        # Cedar and elder vote for dogwood, whose log is at least as long as theirs
        ("LfBbB", "alder", [["if-moved", ["birch", "dogwood"]], ["if-waits", "cedar"]]),
        ("fff", "alder", [["if-leads"]]),
        ("???", "alder", [["if-leads"]]),
    ],
)
def test_consequences(members, stopped, expected):
    found = consequence(cluster(members), stopped.split())
    assert found == [[f"overview.{name}", *values] for name, *values in expected]


@pytest.mark.parametrize(
    ("members", "spare"), [("L", 0), ("Lf", 0), ("Lff", 1), ("Lfd", 0), ("Ldd", -1), ("Lffffl", 2)]
)
def test_failure_tolerance(members, spare):
    now = without(cluster(members))
    assert (now.spare, now.has_quorum) == (spare, spare >= 0)


def test_the_diagram_shows_the_next_leader_and_the_remaining_members():
    diagram = diagram_of(cluster("Lfb"), ["alder"])
    assert diagram.leader == "birch"
    assert [(each.is_here, each.leads, each.behind) for each in diagram.members] == [
        (False, False, 0),
        (True, True, 0),
        (True, False, 2000),
    ]


def test_the_diagram_shows_lost_quorum():
    diagram = diagram_of(cluster("Lfd"), ["alder"])
    assert (diagram.works, diagram.leader) == (False, "")
    assert [each.what for each in diagram.members] == [
        ["overview.is-stopped"],
        ["overview.waits"],
        ["overview.is-down"],
    ]


@pytest.mark.parametrize("stopped", [[], ["birch"]])
def test_the_real_leader_is_drawn_first(stopped):
    diagram = diagram_of(cluster("fLf"), stopped)
    assert [each.name for each in diagram.members] == ["birch", "alder", "cedar"]


def test_a_partitioned_member_does_not_count_toward_quorum():
    assert consequence(cluster("Lfp"), ["birch"]) == [["overview.if-over", 1]]


def test_the_diagram_shows_rejected_writes_under_an_alarm():
    diagram = diagram_of(cluster("Lff"), [], has_alarm=True)
    assert (diagram.works, diagram.leader) == (False, "alder")
