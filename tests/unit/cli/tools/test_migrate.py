"""The decisions of ``migrate``. tests/interop/mixed runs it with real members."""

import os
import re
import select
import sys

import pytest

from etcd_pinwheel.cli.exits import Failure
from etcd_pinwheel.cli.tools.migrate.plan import plan_lines
from etcd_pinwheel.cli.tools.migrate.prompt import wait_for_enter
from etcd_pinwheel.cli.tools.migrate.steps import (
    Action,
    check_plan,
    check_size,
    next_step,
    replacements,
)
from etcd_pinwheel.protos.etcdserverpb import Member, StatusResponse

PLAN = replacements(["a", "2"], "d=http://d:1,e=http://e:1, e=https://e:2,")


def members(spec):
    """Build one member per word. ``?`` marks an unstarted member, and ``-`` a learner."""
    return [
        Member(
            ID=ord(word[0]) - 96,
            name="" if "?" in word else word[0],
            peerURLs=[f"http://{word[0]}:1"],
            isLearner="-" in word,
        )
        for word in spec.split()
    ]


@pytest.mark.parametrize(
    ("cluster", "leader", "expected"),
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
def test_the_next_step_follows_from_the_members(cluster, leader, expected):
    check_plan(PLAN, members(cluster))
    check_size(PLAN, members(cluster))
    step = next_step(PLAN, members(cluster), leader)
    assert (step and (step.action, step.of.name)) == expected


@pytest.mark.parametrize(
    ("old", "to", "cluster", "text"),
    [
        ("", "", "a", "got 0 old and 0 new"),
        ("a b", "d=http://d:1", "a b", "got 2 old and 1 new"),
        ("a", "http://d:1", "a", "--to must look like"),
        ("a", "d=d:1", "a", "--to must look like"),
        ("a", "d=http://d", "a", "--to must look like"),
        ("a", "d=http://d:99999", "a", "--to must look like"),
        ("a", "a=http://d:1", "a", "a is given twice"),
        ("a b", "d=http://d:1,e=http://d:1", "a b", "http://d:1 is given twice"),
        ("x", "d=http://d:1", "a b", "no member is named x; the members are a, b"),
        ("a 1", "d=http://d:1,e=http://e:1", "a b", "is given twice"),
        ("b", "d=http://d:1", "a b-", "b is a learner"),
        ("a", "d=http://b:1", "a b", "the peer URL of d belongs to the member b"),
        ("a", "b=http://d:1", "a b", "a member named b already exists"),
        ("a", "d=http://d:1", "a e?-", "http://e:1 has not started\n.*member remove 5"),
        ("a", "b=http://b:1", "a b c", "b is already a voter, so removing a would leave 2"),
    ],
)
def test_an_invalid_plan_is_rejected(old, to, cluster, text):
    def check():
        plan = replacements(old.split(), to)
        check_plan(plan, members(cluster))
        check_size(plan, members(cluster))

    with pytest.raises(Failure, match=text):
        check()


def plan_text(cluster, versions):
    statuses = {
        member.ID: StatusResponse(version=f"{version}.0", dbSizeQuota=8 << 30)
        for member, version in zip(members(cluster), versions.split(), strict=False)
    }
    lines = list(plan_lines(PLAN, members(cluster), statuses))
    assert max(map(len, lines)) < 80
    return " ".join(" ".join(lines).split())


def test_the_plan_lists_the_steps_in_order_and_the_flags_to_match():
    text = plan_text("a b c", "3.7 3.7 3.7")
    parts = (
        *("1. Add d", "start d", "Promote d", "endpoint of d", "5. Remove a"),
        *("Cannot be undone: a can only rejoin", "6. Add e", "Cannot be undone: b can only rejoin"),
        *("--quota-backend-bytes (currently 8589934592)", "--auth-token", "--election-timeout"),
    )
    assert sorted(parts, key=text.index) == list(parts)


def test_the_plan_omits_completed_steps():
    text = plan_text("b c d e-", "3.7 3.7 3.7 3.7")
    assert "d has already replaced a. 1. Promote e" in text
    assert "--auth-token" not in text


@pytest.mark.parametrize(
    ("cluster", "versions", "expected"),
    [
        ("a b", "3.6 3.6", ["b 3.6"]),
        ("a b c", "3.5 3.6 3.7", ["a 3.5", "b 3.6"]),
        ("a b c", "3.6 3.6 3.6", []),
        ("a b d", "3.6 3.6 3.6", []),
        ("a b", "3.7 3.7", []),
    ],
)
def test_the_plan_says_when_the_cluster_version_rises(cluster, versions, expected):
    found = re.findall(
        r"undone: (\w) is the last member on etcd (\d\.\d)", plan_text(cluster, versions)
    )
    assert list(map(" ".join, found)) == expected


def test_the_plan_warns_about_the_cluster_version_when_versions_are_unknown():
    assert "raises the cluster version" in plan_text("a b", "")


@pytest.mark.parametrize(("typed", "is_confirmed"), [(b"\n", True), (b"\x04", False)])
def test_enter_before_the_prompt_confirms_nothing(monkeypatch, typed, is_confirmed):
    """The user presses Enter too early, and then Enter or Ctrl-D at the prompt."""
    keyboard, terminal = os.openpty()
    with open(keyboard, "wb", buffering=0) as keys, open(terminal) as stdin:
        monkeypatch.setattr(sys, "stdin", stdin)
        keys.write(b"\n")
        select.select([stdin], [], [])
        assert wait_for_enter(lambda: keys.write(typed)) is is_confirmed


def test_a_new_member_must_keep_the_tls_of_its_peers():
    cluster = [Member(ID=1, name="a", peerURLs=["https://a:1"])]
    check_plan(replacements(["a"], "d=https://d:1"), cluster)
    with pytest.raises(Failure, match="the peer URL of d is plaintext, but all members use TLS"):
        check_plan(replacements(["a"], "d=https://d:1,d=http://d:2"), cluster)
