"""The Overview screen's health headline."""

import pytest

from etcd_pinwheel.client.operations.maintenance import Alarm, AlarmType
from etcd_pinwheel.console.member_state import MemberState
from etcd_pinwheel.console.screens.overview.headline import headline, past_headline
from tests.support.console.member_statuses import cluster

NOSPACE, CORRUPT = Alarm(3, AlarmType.NOSPACE), Alarm(2, AlarmType.CORRUPT)


def summary(found):
    """Return a headline's health, cause and impact, without the prefixes of the sentence names."""
    (cause, *cause_values), (impact, *impact_values) = found.cause, found.impact
    return (
        found.health,
        [cause.removeprefix("overview."), *cause_values],
        [impact.removeprefix("overview.impact-"), *impact_values],
    )


@pytest.mark.parametrize(
    ("members", "alarms", "cause", "impact"),
    [
        ("ddd", [NOSPACE], ["silent-more"], "silent"),
        ("d", [], ["silent-more"], "silent"),
        ("duu", [], ["silent-more"], "silent"),
        ("Ldd", [NOSPACE], ["no-quorum", ["birch", "cedar"], 2, 3], "no-quorum"),
        ("fddx", [], ["no-quorum", ["birch", "cedar"], 2, 3], "no-quorum"),
        ("dl", [], ["no-quorum", ["alder"], 1, 1], "no-quorum"),
        ("rdd", [], ["no-quorum", ["birch", "cedar"], 2, 3], "no-quorum"),
        ("fff", [NOSPACE], ["no-leader"], "no-leader"),
        ("fuu", [], ["no-leader"], "no-leader"),
        ("ttt", [], ["no-token"], "no-token"),
        ("tuu", [], ["no-token"], "no-token"),
        ("ttd", [], ["no-token"], "no-token"),
        ("Lff", [NOSPACE, CORRUPT], ["corrupt", ["birch"]], "corrupt"),
        ("Lfd", [NOSPACE], ["no-space", ["cedar"]], "no-space"),
        ("rrr", [NOSPACE], ["no-space", ["cedar"]], "no-space"),
        ("L", [Alarm(0xAB, AlarmType.NOSPACE)], ["no-space", ["ab"]], "no-space"),
    ],
)
def test_unavailable(members, alarms, cause, impact):
    assert summary(headline(cluster(members), alarms)) == ("unavailable", cause, [impact])


@pytest.mark.parametrize(
    ("members", "severities", "cause", "impact"),
    [
        ("Lfd", ["problem"], ["down", ["cedar"], 0], ["tolerance", 0]),
        ("Lfffd", [], ["down", ["elder"], 1], ["tolerance", 1]),
        ("rrd", [], ["down", ["cedar"], 0], ["tolerance", 0]),
        ("Lfp", ["problem"], ["cut-off", ["cedar"]], ["tolerance", 0]),
        ("Uff", ["problem"], ["leader-unreachable", "alder"], ["election"]),
        ("Lffx", [], ["learner-down", ["dogwood"]], ["learner"]),
        ("Lffn", ["problem"], ["not-started", 1], ["tolerance", 0]),
        ("Lfb", ["problem", "problem", "warning"], ["look", 2], ["problems"]),
        ("Lfb", ["warning"], ["late", ["cedar"]], ["lag"]),
        ("Lbb", [], ["late", ["birch", "cedar"]], ["slow-writes"]),
    ],
)
def test_degraded(members, severities, cause, impact):
    assert summary(headline(cluster(members), (), severities)) == ("degraded", cause, impact)


@pytest.mark.parametrize(
    ("members", "severities", "cause", "impact"),
    [
        ("Lff", ["note"], ["all-data", 3], ["tolerance", 1]),
        ("Lff", ["warning", "note"], ["look", 1], ["tolerance", 1]),
        ("L", ["note"], ["alone"], ["tolerance", 0]),
        ("Lffc", [], ["learning", ["dogwood"]], ["learner"]),
        ("rrr", ["warning"], ["kept-from"], ["denied"]),
    ],
)
def test_healthy(members, severities, cause, impact):
    assert summary(headline(cluster(members), (), severities)) == ("healthy", cause, impact)


def test_health_is_unknown_until_every_member_has_responded():
    assert summary(headline(cluster("Lf?"))) == ("unknown", ["asked", ["cedar"]], ["pending"])


@pytest.mark.parametrize("members", ["Luu", "ruu"])
def test_health_is_unknown_if_a_member_is_not_monitored(members):
    found = headline(cluster(members), (), ["warning"])
    assert summary(found) == ("unknown", ["unlisted", ["birch", "cedar"]], ["unlisted"])


def test_the_fullest_member_is_named_near_the_quota():
    found = headline(cluster("Lff", sizes=(85, 90, 10)))
    assert summary(found) == ("degraded", ["near-quota", 90, "birch"], ["near-quota"])


@pytest.mark.parametrize("quota", [0, -1])
def test_an_unreported_or_disabled_quota_is_not_guessed(quota):
    assert headline(cluster("L", sizes=[2 << 30], quota=quota)).health == "healthy"


@pytest.mark.parametrize(
    ("members", "health", "impact"),
    [
        ("dLf", "degraded", ["tolerance", 0]),
        ("fLf", "degraded", ["tolerance", 0]),
        ("dLd", "unavailable", ["blocked"]),
        ("d", "unavailable", ["blocked"]),
    ],
)
def test_a_member_that_is_being_defragmented_is_not_reported_as_failed(members, health, impact):
    found = headline(cluster(members), defragmenting="alder")
    assert summary(found) == (health, ["defragmenting", "alder"], impact)


@pytest.mark.parametrize(
    ("roles", "expected"),
    [
        (["leads", "follows", "down"], ("degraded", ["down", ["2"], 0], ["past"])),
        (["leads", "follows", None], ("unknown", ["unlisted", ["2"]], ["past"])),
        ([None, None, None], ("unknown", ["not-noted-more"], ["no-record"])),
    ],
)
def test_the_past(roles, expected):
    members = [MemberState(str(n), role) for n, role in enumerate(roles)]
    assert summary(past_headline(members)) == expected


@pytest.mark.parametrize(
    ("members", "label"),
    [("Lff", "fine"), ("Lfd", "degraded"), ("Ldd", "stopped"), ("ddd", "silent")],
)
def test_the_title_starts_with_the_health_label(members, label):
    found = headline(cluster(members))
    assert found.title == [[f"overview.{label}"], found.cause]
