"""The doctor's findings, updated with the members' latest status. No I/O."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from ....client.channel.endpoint_view import NO_REASON
from ....client.channel.failure_reason import ConnectCause
from ....client.doctor.findings import Finding
from ....client.doctor.observations import EndpointFacts, Observations, address_of
from ....client.doctor.text import Text, Value
from ....client.operations.members import Member
from ...member_state import MemberState, StatusReport, live_statuses, member_states
from .alarms import alarms_of

_UNREACHABLE: Final = "{name} cannot be reached."
_DOWN: Final = (
    "{names} is down or unreachable.",
    "{names} are down or unreachable.",
)


def updated(
    observations: Observations,
    members: Sequence[Member],
    reports: Collection[StatusReport],
    *,
    has_leader: bool,
) -> Observations:
    """Merge the latest status reports into the doctor's observations.

    The doctor runs less often than the status poll. Merging keeps the findings consistent with
    the member table, and reports a failed member immediately.
    """
    facts = {each.url: each for each in observations.endpoints}
    statuses = live_statuses(reports)
    # The doctor takes a member for down if its advertised URL fails, which a proxy also explains
    unlisted = {each.id for each in member_states(members, reports) if each.reason == "unlisted"}
    ignored = {url for each in members if each.id in unlisted for url in each.client_urls}
    ignored |= {each.endpoint for each in reports if each.is_up}
    return replace(
        observations,
        endpoints=[
            _facts(each, facts.get(each.endpoint), has_leader=has_leader) for each in reports
        ],
        members=sorted(members, key=lambda member: member.name),
        unreachable={
            url: why for url, why in observations.unreachable.items() if url not in ignored
        },
        alarms=alarms_of(statuses) if statuses else observations.alarms,
        read_error="" if has_leader else observations.read_error,
    )


def _facts(
    report: StatusReport, observed: EndpointFacts | None, *, has_leader: bool
) -> EndpointFacts:
    facts = observed or EndpointFacts(report.endpoint)
    if report.reason == "pending":
        return facts
    if report.reason == "unreachable":
        if isinstance(facts.cause, ConnectCause):
            return facts
        return EndpointFacts(report.endpoint, report.error)
    if has_leader or not facts.is_leaderless:
        facts = replace(facts, error="", cause=None)
    if report.status is None:
        return replace(facts, is_for_root=True)
    return replace(facts, status=report.status)


def findings_json(
    findings: Sequence[Finding], members: Sequence[Member], states: Sequence[MemberState]
) -> Iterator[Mapping[str, object]]:
    """Yield the findings for the page.

    The doctor reports a failed member twice, by name and by address. The two findings are merged,
    and come first because they explain the others.
    """
    down = {name for each in findings for name in _names_down(each)}
    addresses = {
        address_of(url) for each in members if each.name in down for url in each.client_urls
    }
    duplicates = [
        each
        for each in findings
        if each.what.template == _UNREACHABLE and each.what.values["name"] in addresses
    ]
    reasons = dict.fromkeys(each.why for each in duplicates if NO_REASON not in each.why)
    labels = {address_of(each.url): each.name for each in states if each.id and each.url}
    for each in sorted(findings, key=lambda each: not _names_down(each)):
        if each in duplicates:
            continue
        why = [*(reasons if _names_down(each) else ()), *([each.why] if each.why else ())]
        yield {
            "severity": each.severity,
            "what": _text_json(_with_member_names(each.what, labels)),
            "why": [_text_json(text) for text in why],
            "advice": _text_json(each.advice),
        }


def _names_down(finding: Finding) -> Sequence[str]:
    names: Any = finding.what.values["names"] if finding.what.template in _DOWN else ()
    return tuple(names)


def _with_member_names(text: Text, labels: Mapping[str, str]) -> Text:
    """Put each member's name in front of its address, by which the doctor identifies it."""

    def named(value: Any) -> Any:
        if isinstance(value, tuple):
            return tuple(map(named, value))
        return f"{labels[value]} ({value})" if value in labels else value

    template: Any = text.template  # Text asks for a literal, which this once was
    return Text(template, **{name: named(value) for name, value in text.values.items()})


def _text_json(value: Value) -> object:
    """Return a text with its template and arguments, so that the page can translate it."""
    if isinstance(value, tuple):
        return [_text_json(each) for each in value]
    if isinstance(value, Text):
        values = {name: _text_json(each) for name, each in value.values.items()}
        return {"text": str(value), "template": value.template, "values": values}
    return value
