"""The doctor's findings, updated with the members' latest status."""

from etcd_pinwheel.client.config import Config
from etcd_pinwheel.client.doctor import judge
from etcd_pinwheel.client.doctor.observations import EndpointFacts, Observations
from etcd_pinwheel.client.operations.maintenance import Alarm, AlarmType
from etcd_pinwheel.console.member_state import member_states
from etcd_pinwheel.console.screens.overview.alarms import alarms_of
from etcd_pinwheel.console.screens.overview.failure_simulation import without
from etcd_pinwheel.console.screens.overview.findings import findings_json, updated
from tests.support.console.member_statuses import member, refused, report, status

MEMBERS = tuple(member(n, name) for n, name in enumerate(("alder", "birch", "cedar"), 1))
ALDER, BIRCH, CEDAR = MEMBERS


def page_findings(observations, *reports):
    states = member_states(MEMBERS, reports)
    merged = updated(observations, MEMBERS, reports, has_leader=bool(without(states).leaders))
    return list(findings_json(judge(Config(), merged), MEMBERS, states))


def findings(observations, *reports):
    """Return the title and the explanations of each finding."""
    return [
        (each["what"]["text"], [why["text"] for why in each["why"]])
        for each in page_findings(observations, *reports)
    ]


def test_a_failed_member_is_reported_once_even_before_the_doctor_runs():
    found = findings(Observations(()), report(ALDER), report(BIRCH), refused(CEDAR))
    ((what, why),) = found
    assert what == "cedar is down or unreachable."
    assert why[0] == "Connection refused"
    assert why[1].startswith("2 of 3 voters are left")


def test_a_newer_status_clears_outdated_findings():
    down = EndpointFacts(CEDAR.client_urls[0], error="Connection refused")
    seen = Observations([down], MEMBERS, read_error="timed out")
    assert findings(seen, *map(report, MEMBERS)) == []


def test_other_findings_are_kept_and_name_the_member():
    facts = EndpointFacts(ALDER.client_urls[0], certificate_days=3.0)
    ((what, _),) = findings(Observations([facts]), *map(report, MEMBERS))
    assert what == "The certificate of alder (10.0.0.1:2379) expires in 3 days."


def test_failed_members_come_before_their_consequences():
    alone = report(ALDER, leader=0)
    texts = [what for what, _ in findings(Observations(()), alone, refused(BIRCH), refused(CEDAR))]
    assert texts == ["birch and cedar are down or unreachable.", "There is no leader."]


def test_alarms_are_read_from_the_status():
    """The spacing differs between etcd releases, and not every error is an alarm."""
    errors = ("etcdserver: no leader", "memberID:7 alarm:NOSPACE ", "memberID:8  alarm:CORRUPT")
    assert alarms_of([status(1, errors=errors), status(2, errors=errors)]) == [
        Alarm(7, AlarmType.NOSPACE),
        Alarm(8, AlarmType.CORRUPT),
    ]


def test_a_text_keeps_its_template_for_translation():
    (first, *_) = page_findings(Observations(()), refused(ALDER))
    assert first["what"]["template"] == "{names} is down or unreachable."
    assert first["what"]["values"] == {"names": ["alder"]}
