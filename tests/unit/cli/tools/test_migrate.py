"""The decisions of ``migrate``. tests/interop/mixed runs it with real members."""

import pytest

from etcd_pinwheel.cli.exits import Failure
from etcd_pinwheel.cli.tools.migrate.steps import (
    Action,
    check_plan,
    check_size,
    next_step,
    replacements,
)
from etcd_pinwheel.protos.etcdserverpb import Member

PLAN = replacements(["a", "2"], "d=http://d:1,e=http://e:1, e=https://e:2,")


def members(written):
    """Each word is a member: its name, with ? if it has not started, with - if it is a learner."""
    return [
        Member(
            ID=ord(word[0]) - 96,
            name="" if "?" in word else word[0],
            peerURLs=[f"http://{word[0]}:1"],
            isLearner="-" in word,
        )
        for word in written.split()
    ]


@pytest.mark.parametrize(
    ("there", "leader", "expected"),
    [
        ("a b c", 1, (Action.ADD, "d")),
        ("a b c d?-", 1, (Action.AWAIT_START, "d")),
        ("a b c d-", 1, (Action.PROMOTE, "d")),
        ("a b c d", 1, (Action.MOVE_LEADER, "d")),
        ("a b c d", 4, (Action.REMOVE, "d")),
        ("b c d", 4, (Action.ADD, "e")),
        ("b c d e", 2, (Action.MOVE_LEADER, "e")),
        ("c d e", 4, None),
    ],
)
def test_the_next_step_follows_from_the_members(there, leader, expected):
    check_plan(PLAN, members(there))
    check_size(PLAN, members(there))
    step = next_step(PLAN, members(there), leader)
    assert (step and (step.action, step.of.name)) == expected


@pytest.mark.parametrize(
    ("old", "to", "there", "text"),
    [
        ("", "", "a", "0 would go, and in --to 0 would come: none"),
        ("a b", "d=http://d:1", "a b", "2 would go, and in --to 1 would come: d"),
        ("a", "http://d:1", "a", "in --to is not like"),
        ("a", "d=d:1", "a", "in --to is not like"),
        ("a", "d=http://d", "a", "in --to is not like"),
        ("a", "d=http://d:99999", "a", "in --to is not like"),
        ("a", "a=http://d:1", "a", "a is given twice"),
        ("a b", "d=http://d:1,e=http://d:1", "a b", "http://d:1 is given twice"),
        ("x", "d=http://d:1", "a b", "no member is named x: there are a, b"),
        ("a 1", "d=http://d:1,e=http://e:1", "a b", "is given twice"),
        ("b", "d=http://d:1", "a b-", "b is a learner"),
        ("a", "d=http://b:1", "a b", "the peer URL of d is that of the member b"),
        ("a", "b=http://d:1", "a b", "a member is named b already"),
        ("a", "d=http://d:1", "a e?-", "http://e:1 has not started\n.*member remove 5"),
        ("a", "b=http://b:1", "a b c", "b is a voter already: without a, 2 would be left"),
    ],
)
def test_a_plan_that_does_not_fit_is_refused(old, to, there, text):
    def check():
        plan = replacements(old.split(), to)
        check_plan(plan, members(there))
        check_size(plan, members(there))

    with pytest.raises(Failure, match=text):
        check()
