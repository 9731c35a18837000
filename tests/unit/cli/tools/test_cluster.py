"""Command parsing and the member table of ``pinwheel cluster``."""

import pytest

from etcd_pinwheel.base.extras import install
from etcd_pinwheel.cli.program import run
from etcd_pinwheel.cli.tools.cluster import command
from etcd_pinwheel.cli.tools.cluster.command import is_regular_command
from etcd_pinwheel.cli.tools.cluster.parsing import Command, CommandError, completions, parse
from etcd_pinwheel.cli.tools.cluster.view import (
    DOWN,
    FOLLOWER,
    LEADER,
    LEARNER,
    PARTITIONED,
    PAUSED,
    RUNNING,
    MemberFacts,
    MemberView,
    is_settled,
    summary,
    views,
)

MEMBERS = [
    MemberView("m1", "127.0.0.1:1", DOWN),
    MemberView("m2", "127.0.0.1:2", RUNNING, LEADER, 5, 2),
    MemberView("m3", "127.0.0.1:3", PARTITIONED, "", 5, 2),
    MemberView("m4", "127.0.0.1:4", RUNNING, FOLLOWER, 5, 2),
    MemberView("m5", "127.0.0.1:5", PAUSED, votes=False),
    MemberView("m6", "127.0.0.1:6", RUNNING, FOLLOWER, 5, 2),
]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("", Command("status")),
        ("  # a comment", Command("status")),
        ("Kill m2 M4", Command("kill", ("m2", "m4"))),
        ("kill leader m2", Command("kill", ("m2",))),
        ("pause follower", Command("pause", ("m4",))),
        ("stop all", Command("stop", ("m2", "m3", "m4", "m5", "m6"))),
        ("cut all", Command("partition", ("m1", "m2", "m3", "m4", "m5", "m6"))),
        ("partition leader", Command("partition", ("m2",))),
        ("start all", Command("start", ("m1",))),
        ("start", Command("start", ("m1",))),
        ("resume", Command("resume", ("m5",))),
        ("heal", Command("heal", ("m3",))),
        ("promote", Command("promote", ("m5",))),
        ("remove learner", Command("remove", ("m5",))),
        ("wait", Command("wait")),
        ("wait 0.5s", Command("wait", seconds=0.5)),
        ("exit", Command("quit")),
    ],
)
def test_valid_commands(line, expected):
    assert parse(line, MEMBERS, {"m3"}) == expected


@pytest.mark.parametrize("line", ["heal", "heal all"])
def test_heal_includes_partitioned_members_that_are_down_or_paused(line):
    assert parse(line, MEMBERS, {"m1", "m5"}) == Command("heal", ("m1", "m5"))


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("kil m1", "unknown command 'kil'; did you mean 'kill'?"),
        ("dance", "unknown command 'dance'; type 'help' to list the commands"),
        (
            "kill",
            "kill requires a member; choose from m1, m2, m3, m4, m5, m6, leader, follower, all",
        ),
        ("kill m9", "unknown member 'm9'; choose from m1"),
        ("remove m1 m2", "remove takes one member; got m1, m2"),
        ("learner m7", "learner takes no arguments; got 'm7'"),
        ("wait long", "wait takes a number of seconds; got 'long'"),
        ("wait 1 2", "wait takes a number of seconds"),
        ("wait nan", "wait takes 0 to 1,000,000 seconds; got 'nan'"),
    ],
)
def test_invalid_commands(line, problem):
    with pytest.raises(CommandError) as caught:
        parse(line, MEMBERS)
    assert str(caught.value).startswith(problem)


def test_tab_completion():
    assert completions("st", ["m1"]) == ["status ", "stop ", "start "]
    assert completions("kill m", ["m1", "m2"]) == ["m1 ", "m2 "]
    assert completions("kill m1 le", ["m1"]) == ["leader ", "learner "]


def test_a_command_without_a_matching_member_is_rejected():
    running = [MemberView("m1", "127.0.0.1:1", RUNNING, FOLLOWER, 1, 1)]
    with pytest.raises(CommandError, match="there is nothing to start"):
        parse("start", running)
    with pytest.raises(CommandError, match="currently has no leader"):
        parse("kill leader", running)


def test_the_only_voter_cannot_be_removed():
    one = [MemberView("m1", "127.0.0.1:1", RUNNING, LEADER), MEMBERS[4]]
    with pytest.raises(CommandError, match="cannot remove m1, the only voter"):
        parse("remove m1", one)
    assert parse("remove m5", one) == Command("remove", ("m5",))


@pytest.mark.parametrize("line", ["learner", "promote", "remove m2"])
def test_membership_changes_require_a_quorum(line):
    with pytest.raises(CommandError, match=f"{line.split()[0]} requires a quorum"):
        parse(line, MEMBERS[:-1])


def facts(name, state=RUNNING, *, leads=False, term=2, votes=True, responds=True):
    return MemberFacts(
        name, name, state, votes, responds, claims_leadership=leads, has_leader=True, term=term
    )


def test_a_partitioned_leader_is_not_shown_as_the_leader():
    members = views(
        [facts("a", PARTITIONED, leads=True), facts("b", leads=True, term=3), facts("c")]
    )
    assert [each.role for each in members] == ["", LEADER, FOLLOWER]
    assert summary(members) == "b is the leader."
    assert [each.row[2] for each in members] == ["partitioned", "running", "running"]


def test_the_leader_with_the_higher_term_wins():
    members = views([facts("a", leads=True), facts("b", leads=True, term=3), facts("c")])
    assert [each.role for each in members] == ["", LEADER, FOLLOWER]


def test_the_cluster_is_not_settled_until_every_running_member_responds():
    late = views([facts("a", leads=True), facts("b"), facts("c", responds=False)])
    assert not is_settled(late)
    assert is_settled(views([facts("a", leads=True), facts("b"), facts("c")]))


def test_there_is_no_leader_without_a_quorum():
    down = facts("c", DOWN, responds=False)
    members = views([facts("a", leads=True), facts("b", PAUSED, responds=False), down])
    assert [each.role for each in members] == ["", "", ""]
    assert views([facts("a"), facts("b", DOWN), down])[0].role == ""
    assert is_settled(members)
    assert summary(members) == "No quorum, so writes fail (1 of 3 voters connected, 2 required)."


def test_a_learner_does_not_count_toward_the_quorum():
    learner = facts("d", votes=False)
    members = views([facts("a"), facts("b"), facts("c", DOWN, responds=False), learner])
    assert members[-1].role == LEARNER
    assert not is_settled(members)
    assert summary(members).startswith("No leader yet")


@pytest.mark.parametrize(
    ("line", "is_regular"),
    [
        ("put color blue", True),
        ("compact 3", True),
        ("help put", True),
        ("help", False),
        ("kill m1", False),
        ("cut m1", False),
        ("", False),
        ("# a comment", False),
    ],
)
def test_regular_commands_are_recognized(line, is_regular):
    assert is_regular_command(line) is is_regular


def test_a_missing_server_extra_is_named(monkeypatch, capsys):
    def missing(*_, **__):
        raise ModuleNotFoundError("No module named 'lmdb'", name="lmdb")

    monkeypatch.setattr(command, "LocalCluster", missing)
    assert run(["cluster"], "pinwheel") == 1
    assert install("server") in capsys.readouterr().err
