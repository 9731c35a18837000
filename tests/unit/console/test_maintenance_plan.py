"""The order and the safety checks of compact, defragment and disarm."""

from dataclasses import replace

import pytest

from etcd_pinwheel.client.operations.maintenance import Alarm, AlarmType
from etcd_pinwheel.console.screens.overview.maintenance_plan import Failure, Progress, Step, plan
from tests.support.console.member_statuses import NAMES, cluster

NOSPACE = [Alarm(1, AlarmType.NOSPACE)]


def compacted(*defragmented, under_alarm=True, **fields):
    return Progress(under_alarm, "done", 7, dict.fromkeys(defragmented, (100, 10)), **fields)


def order(found):
    return ", ".join(f"{each.member} {each.state}" for each in found.defragmentations)


@pytest.mark.parametrize(
    ("members", "progress", "expected"),
    [
        ("Lff", Progress(), "birch waiting, cedar waiting, alder waiting"),
        ("Lff", compacted(), "birch next, cedar waiting, alder waiting"),
        ("Lff", Progress(compaction="skipped"), "birch next, cedar waiting, alder waiting"),
        ("Lff", compacted("birch", "cedar"), "birch done, cedar done, alder next"),
        ("ffL", compacted("birch"), "alder next, birch done, cedar waiting"),
        ("Ldf", compacted(), "birch unreachable, cedar next, alder waiting"),
        ("Lul", compacted(), "birch unlisted, cedar learner, alder next"),
        (
            "Ldf",
            compacted(running=Step("defragment", "birch")),
            "birch running, cedar waiting, alder waiting",
        ),
        (
            "Ldf",
            compacted(failure=Failure(Step("defragment", "birch"), {}, may_be_running=True)),
            "birch next, cedar waiting, alder waiting",
        ),
    ],
)
def test_members_are_defragmented_one_at_a_time_with_the_leader_last(members, progress, expected):
    assert order(plan(cluster(members), (), progress)) == expected


@pytest.mark.parametrize(
    ("members", "risk"),
    [
        ("Lff", ""),
        ("Lfffd", ""),
        ("Lpf", ""),
        ("L", "only-voter"),
        ("Ll", "only-voter"),
        ("Lf", "quorum"),
        ("Lfd", "quorum"),
        ("Lfp", "quorum"),
        ("Lfb", "unverified"),
        ("Luu", "unverified"),
    ],
)
def test_the_risk_to_quorum_is_reported(members, risk):
    steps = plan(cluster(members), (), compacted()).defragmentations
    assert [each.risk for each in steps if each.state == "next"] == [risk]


@pytest.mark.parametrize(
    ("members", "alarms", "blocker"),
    [
        ("Lff", [*NOSPACE, Alarm(2, AlarmType.CORRUPT)], ["overview.blocked-corrupt", ["birch"]]),
        ("rrr", (), ["overview.blocked-denied"]),
        ("Ldd", NOSPACE, ["overview.blocked-no-leader"]),
        ("fff", (), ["overview.blocked-no-leader"]),
        ("Ul", (), ["overview.blocked-no-status"]),
    ],
)
def test_blocked_procedures_offer_no_commands(members, alarms, blocker):
    found = plan(cluster(members), alarms, Progress())
    assert (found.blocker, found.commands) == (blocker, [])


@pytest.mark.parametrize(
    ("members", "sizes", "progress", "blocker"),
    [
        ("Lff", (99, 99, 99), Progress(), ["overview.disarm-too-early"]),
        ("Lff", (99, 9, 9), compacted("birch", "cedar"), ["overview.disarm-too-early"]),
        ("Lff", (9, 100, 9), compacted(*NAMES), ["overview.disarm-over-quota", ["birch"]]),
        ("Ll", (9, 101), compacted("alder"), ["overview.disarm-learner-over-quota", ["birch"]]),
        ("Lff", (9, 9, 9), compacted(*NAMES), []),
        ("Lfd", (9, 9, 0), compacted("alder", "birch"), []),
        ("Lff", (50, 50, 50), Progress(), []),  # the quota was raised
    ],
)
def test_disarming_waits_until_it_can_help(members, sizes, progress, blocker):
    assert plan(cluster(members, sizes=sizes), NOSPACE, progress).disarm_blocker == blocker


def test_an_unreported_quota_requires_every_step_and_a_warning():
    members = cluster("L", quota=0)
    assert plan(members, NOSPACE, compacted()).disarm_blocker == ["overview.disarm-too-early"]
    found = plan(members, NOSPACE, compacted("alder"))
    assert found.disarm_blocker == []
    assert found.disarm_warnings == [["overview.disarm-unknown-quota", ["alder"]]]


def test_disarming_warns_of_members_that_may_raise_the_alarm_again():
    assert plan(cluster("Lfd", sizes=(95, 9, 0)), NOSPACE, compacted(*NAMES)).disarm_warnings == [
        ["overview.disarm-near-quota", ["alder"]],
        ["overview.disarm-unknown-size", ["cedar"]],
    ]


@pytest.mark.parametrize(
    "progress", [compacted("alder", is_disarmed=True), compacted("alder", under_alarm=False)]
)
def test_a_new_alarm_restarts_the_procedure(progress):
    found = plan(cluster("L", sizes=[100]), NOSPACE, progress)
    assert (found.compaction, order(found)) == ("pending", "alder waiting")


def test_the_commands_follow_the_same_order():
    timeout = "--command-timeout=3600s"
    assert plan(cluster("Lfdl"), NOSPACE, Progress()).commands == [
        f"etcdctl --endpoints=http://10.0.0.1:2379 {timeout} compact --physical 7",
        f"etcdctl --endpoints=http://10.0.0.2:2379 {timeout} defrag",
        "etcdctl --endpoints=http://10.0.0.1:2379 move-leader 2",
        f"etcdctl --endpoints=http://10.0.0.1:2379 {timeout} defrag",
        "etcdctl --endpoints=http://10.0.0.1:2379 alarm disarm",
    ]


@pytest.mark.parametrize("members", ["Lbf", "Lpf", "Luf"])
def test_the_commands_move_the_leader_to_the_healthiest_follower(members):
    assert plan(cluster(members), (), Progress()).commands[-2].endswith(" move-leader 3")


def test_the_commands_quote_advertised_urls_and_disarm_only_under_an_alarm():
    members = [replace(each, url="http://a;b") for each in cluster("L")]
    *_, last = plan(members, (), Progress()).commands
    assert last == "etcdctl '--endpoints=http://a;b' --command-timeout=3600s defrag"
