"""How members are, by what all of them have answered."""

from __future__ import annotations

import pytest

from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.standing import Answer, standings, standings_at
from tests.support.console.member_answers import answer, member

ALDER, BIRCH, CEDAR = (member(n, name) for n, name in enumerate(("alder", "birch", "cedar"), 1))
VOTERS = (CEDAR, ALDER, BIRCH)


def roles(*answers, members=VOTERS):
    return {each.name: each.role for each in standings(members, answers)}


def test_each_member_has_its_role_in_the_order_of_names():
    found = roles(answer(ALDER, leader=2), answer(BIRCH, leader=2), answer(CEDAR, leader=2))
    assert list(found.items()) == [("alder", "follows"), ("birch", "leads"), ("cedar", "follows")]


def test_of_two_that_lead_the_one_of_the_later_term_does():
    """The other one has not noticed yet that it was replaced."""
    found = roles(
        answer(ALDER, leader=1, term=4), answer(BIRCH, leader=2, term=5), answer(CEDAR, leader=2)
    )
    assert found == {"alder": "follows", "birch": "leads", "cedar": "follows"}


def test_a_leader_that_only_others_reach_still_leads():
    lost = Answer(ALDER.client_urls[0], trouble="Connection refused")
    found = roles(lost, answer(BIRCH, leader=1), answer(CEDAR, leader=1))
    assert found["alder"] == "leads"


def test_a_former_leader_that_has_gone_leads_no_more():
    gone = answer(ALDER, leader=1, is_up=False, trouble="Connection refused")
    found = roles(gone, answer(BIRCH, leader=0), answer(CEDAR, leader=0))
    assert found == {"alder": "down", "birch": "follows", "cedar": "follows"}


def test_a_member_is_behind_by_what_it_has_not_applied():
    found = standings(VOTERS, [answer(ALDER, 9000, leader=1), answer(BIRCH, 7999), answer(CEDAR)])
    assert [(each.role, each.behind) for each in found][:2] == [("leads", 0), ("behind", 1001)]


def test_one_late_answer_does_not_make_a_member_seem_behind():
    """Its last status is old, and the others have gone on."""
    late = answer(BIRCH, 10, trouble="no answer")
    found = standings(VOTERS, [answer(ALDER, 9000, leader=1), late])
    assert (found[1].role, found[1].behind) == ("follows", 0)


@pytest.mark.parametrize(
    ("told", "trouble"),
    [
        (None, "it is not among the endpoints"),
        (Answer(CEDAR.client_urls[0]), ""),
        (
            Answer(CEDAR.client_urls[0], is_up=True, trouble="permission denied"),
            "permission denied",
        ),
    ],
)
def test_of_a_member_that_has_told_nothing_nobody_knows_the_role(told, trouble):
    cedar = standings(VOTERS, [answer(ALDER), *([told] if told else [])])[2]
    assert (cedar.role, cedar.is_up, cedar.trouble) == (None, True, trouble)


def test_a_member_that_never_started_is_down():
    new = member(4, "", urls=())
    first = standings((*VOTERS, new), [answer(ALDER)])[0]
    assert (first.name, first.role) == ("4", "down")


def test_members_of_the_same_name_are_told_apart_by_their_ids():
    twins = (member(0xA, "etcd"), member(0xB, "etcd"))
    assert roles(answer(twins[0], leader=10), members=twins) == {"a": "leads", "b": None}


def test_without_a_list_of_members_there_are_addresses():
    found = standings((), [Answer("http://10.0.0.1:2379", trouble="Connection refused")])
    assert [(each.name, each.role) for each in found] == [("10.0.0.1:2379", "down")]
    assert [each.is_up for each in standings((), [answer(member(1, "alder"))])] == [True]


def test_the_past_is_what_was_noted():
    now = [1000.0]
    notes = Notes(clock=lambda: now[0])
    for step in (
        {"alder": "leads", "dogwood": "learns"},
        {"alder": "behind", "dogwood": "down"},
        {"alder": "leads", "dogwood": "removed"},
    ):
        notes.note_roles(step)
        now[0] += 10
    assert standings_at(notes, 999) == []
    alder, dogwood = standings_at(notes, 1015)
    assert (alder.role, alder.is_late) == ("behind", True)
    assert (dogwood.role, dogwood.is_learner) == ("down", True)
    assert [each.name for each in standings_at(notes, 1025)] == ["alder"]


@pytest.mark.parametrize("term", [4, 9])
def test_a_member_without_the_leader_of_the_others_is_cut_off(term):
    """Without pre-votes its term runs ahead."""
    found = roles(answer(ALDER), answer(BIRCH), answer(CEDAR, leader=0, term=term))
    assert found == {"alder": "leads", "birch": "follows", "cedar": "cut-off"}


def test_a_member_that_nobody_could_ask_still_counts_in_the_past():
    notes = Notes(clock=lambda: 1000.0)
    notes.note_roles({"alder": "leads", "birch": "unseen"})
    assert [each.role for each in standings_at(notes, 1000.0)] == ["leads", None]
