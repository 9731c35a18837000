"""What happens if members stop."""

from __future__ import annotations

import pytest

from etcd_pinwheel.console.screens.overview.picture import picture
from etcd_pinwheel.console.screens.overview.stopping import consequence, without
from tests.support.console.member_answers import cluster


@pytest.mark.parametrize(
    ("members", "stopped", "said"),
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
        # Cedar and elder vote for dogwood, which has all that they have
        ("LfVbV", "alder", [["if-moved", ["birch", "dogwood"]], ["if-waits", "cedar"]]),
        ("fff", "alder", [["if-leads"]]),
        ("???", "alder", [["if-leads"]]),
    ],
)
def test_consequences(members, stopped, said):
    found = consequence(cluster(members), stopped.split())
    assert found == [[f"overview.{name}", *values] for name, *values in said]


@pytest.mark.parametrize(
    ("members", "spare"), [("L", 0), ("Lf", 0), ("Lff", 1), ("Lfd", 0), ("Ldd", -1), ("Lffffl", 2)]
)
def test_how_many_more_may_stop(members, spare):
    now = without(cluster(members))
    assert (now.spare, now.has_quorum) == (spare, spare >= 0)


def test_the_picture_shows_the_next_leader_and_who_is_left():
    drawn = picture(cluster("Lfb"), ["alder"])
    assert drawn.leader == "birch"
    assert [(each.is_here, each.leads, each.behind) for each in drawn.members] == [
        (False, False, 0),
        (True, True, 0),
        (True, False, 2000),
    ]


def test_in_the_picture_what_is_left_waits_without_a_quorum():
    drawn = picture(cluster("Lfd"), ["alder"])
    assert (drawn.works, drawn.leader) == (False, "")
    assert [each.what for each in drawn.members] == [
        ["overview.is-stopped"],
        ["overview.waits"],
        ["overview.is-down"],
    ]


@pytest.mark.parametrize("stopped", [[], ["birch"]])
def test_the_real_leader_is_drawn_first(stopped):
    drawn = picture(cluster("fLf"), stopped)
    assert [each.name for each in drawn.members] == ["birch", "alder", "cedar"]


def test_a_member_that_is_cut_off_is_no_reserve():
    assert consequence(cluster("Lfc"), ["birch"]) == [["overview.if-over", 1]]
