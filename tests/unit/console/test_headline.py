"""The sentence on top."""

from __future__ import annotations

import pytest

from etcd_pinwheel.client.operations.maintenance import Alarm, AlarmType
from etcd_pinwheel.console.screens.overview.headline import Store, headline
from etcd_pinwheel.console.standing import NO_TOKEN, NOT_STARTED, Standing
from tests.support.console.member_answers import cluster

FULL = Store([Alarm(3, AlarmType.NOSPACE)])
CORRUPT = Store([Alarm(3, AlarmType.CORRUPT)])
NEARLY_FULL = Store(bytes=90, quota_bytes=100)


@pytest.mark.parametrize(
    ("members", "store", "worst", "said"),
    [
        ("ddd", FULL, {}, ["silent", ["silent-more"]]),
        ("Ldd", FULL, {}, ["stopped", ["no-quorum", ["birch", "cedar"], 2, 3]]),
        ("fff", FULL, {}, ["stopped", ["no-leader"]]),
        ("f??", Store(), {}, ["stopped", ["no-leader"]]),
        ("Lfd", FULL, {}, ["stopped", ["no-space", ["cedar"]]]),
        ("Lfc", Store(), {"problem": 1}, ["fine", ["cut-off", ["cedar"]]]),
        ("Lfd", CORRUPT, {}, ["fine", ["corrupt", ["cedar"]]]),
        ("Lfd", NEARLY_FULL, {"problem": 1}, ["fine", ["down", ["cedar"], 0]]),
        ("Lfb", NEARLY_FULL, {"problem": 1}, ["fine", ["near-quota", 90]]),
        ("Lfb", Store(), {"problem": 2}, ["fine", ["look", 2]]),
        ("Lfb", Store(), {"warning": 1}, ["fine", ["late", ["cedar"]]]),
        ("Lf?", Store(), {"warning": 1}, ["fine", ["asked", ["cedar"]]]),
        ("Lff", Store(), {"warning": 1, "note": 3}, ["fine", ["look", 1]]),
        ("L", Store(), {"note": 1}, ["fine", ["alone"]]),
        ("Lff", Store(), {"note": 1}, ["fine", ["all-data", 3]]),
    ],
)
def test_the_worst_thing_is_said(members, store, worst, said):
    state, (name, *values) = said
    found = headline(cluster(members), store, worst)
    assert found == [[f"overview.{state}"], [f"overview.{name}", *values]]


def test_who_may_not_be_told_is_told_so():
    members = [Standing(name, trouble="permission denied") for name in ("alder", "birch", "cedar")]
    assert headline(members, Store(), {})[1] == ["overview.kept-from"]


def test_members_that_let_nobody_log_in_do_not_work():
    members = [Standing(name, trouble=NO_TOKEN) for name in ("alder", "birch", "cedar")]
    assert headline(members, Store(), {}) == [["overview.stopped"], ["overview.no-token"]]


def test_a_learner_that_never_started_is_not_called_down():
    members = [*cluster("Lff"), Standing("1f", "down", is_learner=True, trouble=NOT_STARTED)]
    assert headline(members, Store(), {})[1] == ["overview.not-started", 1]
