"""What the lines mean that a local cluster is told."""

import pytest

from etcd_pinwheel.cli.program import run
from etcd_pinwheel.cli.tools.cluster import command
from etcd_pinwheel.cli.tools.cluster.command import is_another_command
from etcd_pinwheel.cli.tools.cluster.orders import BadOrder, Order, completions, understood
from etcd_pinwheel.cli.tools.cluster.view import (
    CUT_OFF,
    DOWN,
    FOLLOWER,
    LEADER,
    LEARNER,
    PAUSED,
    RUNNING,
    MemberFacts,
    MemberView,
    is_settled,
    summary,
    views,
)
from etcd_pinwheel.extras import install

MEMBERS = [
    MemberView("m1", "127.0.0.1:1", DOWN),
    MemberView("m2", "127.0.0.1:2", RUNNING, LEADER, 5, 2),
    MemberView("m3", "127.0.0.1:3", CUT_OFF, "", 5, 2),
    MemberView("m4", "127.0.0.1:4", RUNNING, FOLLOWER, 5, 2),
    MemberView("m5", "127.0.0.1:5", PAUSED, votes=False),
    MemberView("m6", "127.0.0.1:6", RUNNING, FOLLOWER, 5, 2),
]


@pytest.mark.parametrize(
    ("line", "order"),
    [
        ("", Order("status")),
        ("  # a comment", Order("status")),
        ("Kill m2 M4", Order("kill", ("m2", "m4"))),
        ("kill leader m2", Order("kill", ("m2",))),
        ("pause follower", Order("pause", ("m4",))),
        ("stop all", Order("stop", ("m2", "m3", "m4", "m5", "m6"))),
        ("cut all", Order("cut", ("m1", "m2", "m3", "m4", "m5", "m6"))),
        ("start all", Order("start", ("m1",))),
        ("start", Order("start", ("m1",))),
        ("resume", Order("resume", ("m5",))),
        ("heal", Order("heal", ("m3",))),
        ("promote", Order("promote", ("m5",))),
        ("remove learner", Order("remove", ("m5",))),
        ("wait", Order("wait")),
        ("wait 0.5s", Order("wait", seconds=0.5)),
        ("exit", Order("quit")),
    ],
)
def test_lines(line, order):
    assert understood(line, MEMBERS) == order


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("kil m1", "unknown command 'kil'; did you mean 'kill'?"),
        ("dance", "unknown command 'dance'; 'help' lists the commands"),
        ("kill", "kill needs a member: m1, m2, m3, m4, m5, m6, leader, follower, all"),
        ("kill m9", "there is no member 'm9': m1"),
        ("remove m1 m2", "remove takes one member, not m1 m2"),
        ("learner m7", "learner takes no member: m7"),
        ("wait long", "wait takes a number of seconds, not 'long'"),
        ("wait 1 2", "wait takes a number of seconds"),
        ("wait nan", "up to a million seconds"),
    ],
)
def test_lines_that_mean_nothing(line, problem):
    with pytest.raises(BadOrder) as caught:
        understood(line, MEMBERS)
    assert str(caught.value).startswith(problem) or problem in str(caught.value)


def test_tab_completes_words():
    assert completions("st", ["m1"]) == ["status ", "stop ", "start "]
    assert completions("kill m", ["m1", "m2"]) == ["m1 ", "m2 "]
    assert completions("kill m1 le", ["m1"]) == ["leader ", "learner "]


def test_nothing_is_left_to_do():
    running = [MemberView("m1", "127.0.0.1:1", RUNNING, FOLLOWER, 1, 1)]
    with pytest.raises(BadOrder, match="there is nothing to start"):
        understood("start", running)
    with pytest.raises(BadOrder, match="there is no leader at the moment"):
        understood("kill leader", running)


def test_the_only_voter_stays():
    one = [MemberView("m1", "127.0.0.1:1", RUNNING, LEADER), MEMBERS[4]]
    with pytest.raises(BadOrder, match="m1 is the only voter; 'quit' ends the cluster"):
        understood("remove m1", one)
    assert understood("remove m5", one) == Order("remove", ("m5",))


@pytest.mark.parametrize("line", ["learner", "promote", "remove m2"])
def test_without_a_quorum_the_members_stay(line):
    with pytest.raises(BadOrder, match=f"{line.split()[0]} takes a majority"):
        understood(line, MEMBERS[:-1])


def facts(name, state=RUNNING, *, leads=False, term=2, votes=True, answers=True):
    return MemberFacts(
        name, name, state, votes, answers, claims_to_lead=leads, has_leader=True, term=term
    )


def test_a_leader_that_is_cut_off_does_not_count():
    members = views([facts("a", CUT_OFF, leads=True), facts("b", leads=True, term=3), facts("c")])
    assert [each.role for each in members] == ["", LEADER, FOLLOWER]
    assert summary(members) == "b leads."


def test_of_two_leaders_the_later_one_counts():
    members = views([facts("a", leads=True), facts("b", leads=True, term=3), facts("c")])
    assert [each.role for each in members] == ["", LEADER, FOLLOWER]


def test_a_member_that_is_back_follows_the_leader_a_moment_later():
    late = views([facts("a", leads=True), facts("b"), facts("c", answers=False)])
    assert not is_settled(late)
    assert is_settled(views([facts("a", leads=True), facts("b"), facts("c")]))


def test_without_a_quorum_nobody_leads():
    down = facts("c", DOWN, answers=False)
    members = views([facts("a", leads=True), facts("b", PAUSED, answers=False), down])
    assert [each.role for each in members] == ["", "", ""]
    assert views([facts("a"), facts("b", DOWN), down])[0].role == ""
    assert is_settled(members)
    assert summary(members).startswith("No leader, so no writes: 1 of 3 voters connected, 2 needed")


def test_a_learner_does_not_count_for_the_quorum():
    learner = facts("d", votes=False)
    members = views([facts("a"), facts("b"), facts("c", DOWN, answers=False), learner])
    assert members[-1].role == LEARNER
    assert not is_settled(members)
    assert summary(members).startswith("No leader yet")


@pytest.mark.parametrize(
    ("line", "is_other"),
    [
        ("put colour blue", True),
        ("compact 3", True),
        ("help put", True),
        ("help", False),
        ("kill m1", False),
        ("", False),
        ("# a remark", False),
    ],
)
def test_lines_that_are_other_commands_of_pinwheel(line, is_other):
    assert is_another_command(line) is is_other


def test_without_the_extra_for_servers(monkeypatch, capsys):
    def missing(*_, **__):
        raise ModuleNotFoundError("No module named 'lmdb'", name="lmdb")

    monkeypatch.setattr(command, "LocalCluster", missing)
    assert run(["cluster"], "pinwheel") == 1
    assert install("server") in capsys.readouterr().err
