"""Member states, derived from the status responses of all members."""

import pytest

from etcd_pinwheel.console.member_state import StatusReport, member_states, member_states_at
from etcd_pinwheel.console.notes import Notes
from tests.support.console.member_statuses import member, refused, report

ALDER, BIRCH, CEDAR = (member(n, name) for n, name in enumerate(("alder", "birch", "cedar"), 1))
VOTERS = (CEDAR, ALDER, BIRCH)


def roles(*reports, members=VOTERS):
    return {each.name: each.role for each in member_states(members, reports)}


def test_members_are_sorted_by_name():
    found = roles(report(ALDER, leader=2), report(BIRCH, leader=2), report(CEDAR, leader=2))
    assert list(found.items()) == [("alder", "follows"), ("birch", "leads"), ("cedar", "follows")]


def test_the_leader_of_the_highest_term_wins():
    """The deposed leader has not noticed the election yet."""
    found = roles(
        report(ALDER, leader=1, term=4), report(BIRCH, leader=2, term=5), report(CEDAR, leader=2)
    )
    assert found == {"alder": "follows", "birch": "leads", "cedar": "follows"}


def test_a_leader_that_only_its_followers_can_reach_is_still_the_leader():
    lost = refused(ALDER)
    found = roles(lost, report(BIRCH, leader=1), report(CEDAR, leader=1))
    assert found["alder"] == "leads"


def test_the_last_status_of_a_failed_leader_is_ignored():
    gone = report(ALDER, leader=1, reason="unreachable")
    found = roles(gone, report(BIRCH, leader=0), report(CEDAR, leader=0))
    assert found == {"alder": "down", "birch": "follows", "cedar": "follows"}


def test_lag_is_the_number_of_unapplied_entries():
    found = member_states(
        VOTERS, [report(ALDER, 9000, leader=1), report(BIRCH, 7999), report(CEDAR)]
    )
    assert [(each.role, each.lag) for each in found][:2] == [("leads", 0), ("behind", 1001)]


def test_a_single_timeout_does_not_count_as_lag():
    """The member's last status is outdated, while the others have advanced."""
    late = report(BIRCH, 10, reason="slow")
    found = member_states(VOTERS, [report(ALDER, 9000, leader=1), late])
    assert (found[1].role, found[1].lag) == ("follows", 0)


@pytest.mark.parametrize(
    ("reports", "reason"),
    [
        ([], "unlisted"),
        ([StatusReport(CEDAR.client_urls[0])], "pending"),
        ([StatusReport(CEDAR.client_urls[0], reason="denied")], "denied"),
    ],
)
def test_a_member_without_a_status_has_an_unknown_role(reports, reason):
    cedar = member_states(VOTERS, [report(ALDER), *reports])[2]
    assert (cedar.role, cedar.is_up, cedar.reason) == (None, True, reason)


def test_a_learner_that_reports_a_dead_leader_is_not_believed():
    learner = member(4, "dogwood", learner=True)
    reports = refused(ALDER), refused(BIRCH), report(CEDAR, leader=0), report(learner, leader=1)
    found = roles(*reports, members=(*VOTERS, learner))
    assert found == {"alder": "down", "birch": "down", "cedar": "follows", "dogwood": "learns"}


def test_members_that_advertise_one_address_do_not_share_a_report():
    members = [member(n, f"m{n}", urls=("http://localhost:2379",)) for n in (1, 2)]
    assert [each.reason for each in member_states(members, [report(members[0])])] == [
        "",
        "unlisted",
    ]


def test_a_member_that_never_started_is_down():
    new = member(4, "", urls=())
    first = member_states((*VOTERS, new), [report(ALDER)])[0]
    assert (first.name, first.role) == ("4", "down")


def test_members_with_the_same_name_are_labeled_with_their_ids():
    twins = (member(0xA, "etcd"), member(0xB, "etcd"))
    assert roles(report(twins[0], leader=10), members=twins) == {"a": "leads", "b": None}


def test_addresses_stand_in_for_an_unknown_member_list():
    found = member_states((), [refused(ALDER)])
    assert [(each.name, each.role) for each in found] == [("10.0.0.1:2379", "down")]
    assert [each.is_up for each in member_states((), [report(member(1, "alder"))])] == [True]


def test_past_states_come_from_the_recorded_roles():
    now = [1000.0]
    notes = Notes(clock=lambda: now[0])
    for step in (
        {"alder": "leads", "dogwood": "learns"},
        {"alder": "behind", "dogwood": "down"},
        {"alder": "leads", "dogwood": "removed"},
    ):
        notes.note_roles(step)
        now[0] += 10
    assert member_states_at(notes, 999) == []
    alder, dogwood = member_states_at(notes, 1015)
    assert (alder.role, alder.is_lagging) == ("behind", True)
    assert (dogwood.role, dogwood.is_learner) == ("down", True)
    assert [each.name for each in member_states_at(notes, 1025)] == ["alder"]


@pytest.mark.parametrize("term", [4, 9])
def test_a_member_that_lacks_the_leader_of_the_others_is_partitioned(term):
    """Without PreVote, a partitioned member's term keeps increasing."""
    found = roles(report(ALDER), report(BIRCH), report(CEDAR, leader=0, term=term))
    assert found == {"alder": "leads", "birch": "follows", "cedar": "cut-off"}


def test_an_unobserved_member_is_still_listed_in_the_past():
    notes = Notes(clock=lambda: 1000.0)
    notes.note_roles({"alder": "leads", "birch": "unseen"})
    assert [each.role for each in member_states_at(notes, 1000.0)] == ["leads", None]
