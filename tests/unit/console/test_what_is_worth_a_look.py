"""The doctor's findings, brought up to date by the members' own answers."""

from __future__ import annotations

from etcd_pinwheel.client.config import Config
from etcd_pinwheel.client.doctor import judge
from etcd_pinwheel.client.doctor.observations import EndpointFacts, Observations
from etcd_pinwheel.client.operations.maintenance import Alarm, AlarmType
from etcd_pinwheel.console.screens.overview.findings import alarms_of, for_page, observed
from etcd_pinwheel.console.screens.overview.stopping import without
from etcd_pinwheel.console.standing import Answer, standings
from tests.support.console.member_answers import answer, member, status

MEMBERS = tuple(member(n, name) for n, name in enumerate(("alder", "birch", "cedar"), 1))
ALDER, BIRCH, CEDAR = MEMBERS


def findings(seen, *answers):
    """Return the page's findings: what, why."""
    now = without(standings(MEMBERS, answers))
    found = judge(Config(), observed(seen, MEMBERS, answers, now))
    return [
        (each["what"]["text"], [why["text"] for why in each["why"]])
        for each in for_page(found, MEMBERS)
    ]


def refused(of):
    return Answer(of.client_urls[0], trouble="Connection refused")


def test_a_member_that_is_down_is_named_once_before_the_doctor_has_looked():
    found = findings(Observations(()), answer(ALDER), answer(BIRCH), refused(CEDAR))
    ((what, why),) = found
    assert what == "cedar is down or unreachable."
    assert why[0] == "Connection refused"
    assert why[1].startswith("2 of 3 voters are left")


def test_what_the_doctor_saw_before_is_over_when_the_members_say_so():
    down = EndpointFacts(CEDAR.client_urls[0], trouble="Connection refused")
    seen = Observations([down], MEMBERS, read_trouble="timed out")
    assert findings(seen, *map(answer, MEMBERS)) == []


def test_what_only_the_doctor_sees_stays():
    facts = EndpointFacts(ALDER.client_urls[0], certificate_days=3.0)
    ((what, _),) = findings(Observations([facts]), *map(answer, MEMBERS))
    assert what == "The certificate of 10.0.0.1:2379 expires in 3 days."


def test_members_that_are_down_stand_above_what_follows_from_it():
    alone = answer(ALDER, leader=0)
    texts = [what for what, _ in findings(Observations(()), alone, refused(BIRCH), refused(CEDAR))]
    assert texts == ["birch and cedar are down or unreachable.", "There is no leader."]


def test_alarms_are_read_from_the_status():
    """Both ways in which etcd writes them, and errors that are none."""
    errors = ("etcdserver: no leader", "memberID:7 alarm:NOSPACE ", "memberID:8  alarm:CORRUPT")
    assert alarms_of([status(1, errors=errors), status(2, errors=errors)]) == [
        Alarm(7, AlarmType.NOSPACE),
        Alarm(8, AlarmType.CORRUPT),
    ]


def test_a_text_keeps_its_template_for_other_languages():
    found = judge(Config(), observed(Observations(()), MEMBERS, [refused(ALDER)], without([])))
    (first, *_) = for_page(found, MEMBERS)
    assert first["what"]["template"] == "{names} is down or unreachable."
    assert first["what"]["values"] == {"names": ["alder"]}
