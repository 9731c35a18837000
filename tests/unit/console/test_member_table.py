"""The Overview screen's member table."""

import pytest

from etcd_pinwheel.client.operations.maintenance import Alarm, AlarmType
from etcd_pinwheel.console.member_state import StatusReport, member_states
from etcd_pinwheel.console.screens.overview.table import (
    Database,
    MemberRow,
    Quorum,
    member_rows,
    quorum_of,
)
from tests.support.console.member_statuses import cluster, member, report, status


def conditions(rows):
    return [
        f"{row.severity} {row.condition[0].removeprefix('overview.member-')}"
        if row.condition
        else row.severity
        for row in rows
    ]


def test_a_row_has_the_reported_values():
    leader, follower = member(1, "a"), member(0xFE, "etcd-b")
    response = status(0xFE, 90, size=30, quota=100)
    reports = [report(leader), StatusReport("http://proxy:1", response, "", latency_seconds=0.002)]
    assert member_rows(member_states([leader, follower], reports))[1] == MemberRow(
        name="etcd-b",
        address="proxy:1",
        id="fe",
        role="follower",
        severity="ok",
        condition=[],
        version="3.7.0",
        term=4,
        lag=10,
        latency_seconds=0.002,
        database=Database(30, 30, 100),
        is_discovered=False,
    )


def test_an_unreachable_member_shows_no_outdated_values():
    only = member(1, "a")
    (row,) = member_rows(member_states([only], [report(only, reason="unreachable")]))
    assert (row.address, row.id) == ("10.0.0.1:2379", "1")
    assert (row.role, row.version, row.term, row.lag, row.database) == (None,) * 5


def test_an_unreported_quota_is_not_guessed():
    (row,) = member_rows(cluster("L", sizes=[2 << 30], quota=0))
    assert (row.severity, row.database.quota_bytes) == ("ok", None)


@pytest.mark.parametrize(
    ("members", "expected"),
    [
        ("Lbl", ["ok", "warn lagging", "ok"]),
        ("Lfd", ["ok", "ok", "bad unreachable"]),
        ("Ufp", ["bad unreachable", "ok", "bad partitioned"]),
        ("fdn", ["warn no-quorum", "bad unreachable", "bad not-started"]),
        ("ff", ["warn no-leader"] * 2),
        ("Lu?", ["ok", "unknown unlisted", "unknown pending"]),
        ("rt", ["unknown denied", "warn no-token"]),
    ],
)
def test_conditions(members, expected):
    assert conditions(member_rows(cluster(members))) == expected


@pytest.mark.parametrize("kind", AlarmType)
def test_no_member_stays_green_under_an_alarm(kind):
    rows = member_rows(cluster("Lff"), [Alarm(2, kind)])
    assert conditions(rows) == ["warn read-only", "bad alarm", "warn read-only"]
    assert rows[1].condition == ["overview.member-alarm", [kind.name]]


def test_nearly_full_and_defragmenting_members():
    rows = member_rows(cluster("Lfd", sizes=(80, 81, 0)), defragmenting="cedar")
    assert conditions(rows) == ["ok", "warn near-quota", "warn defragmenting"]


@pytest.mark.parametrize(
    ("members", "expected"),
    [("Lfdl", Quorum(3, 2, 2, 0)), ("Luu", Quorum(3, 2, 1, 2)), ("rrr", Quorum(3, 2, 3, 0))],
)
def test_only_voters_that_responded_count_as_reachable(members, expected):
    assert quorum_of(cluster(members)) == expected
