"""What the doctor has to say, by what the members answer at the moment. No I/O."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from ....client.doctor.findings import Finding
from ....client.doctor.observations import EndpointFacts, Observations, address_of
from ....client.doctor.observe import UNKNOWN
from ....client.doctor.text import Text, Value
from ....client.operations.maintenance import Alarm, AlarmType, Status
from ....client.operations.members import Member
from ...standing import Answer
from .stopping import Cluster

_ALARM: Final = re.compile(r"memberID:(\d+)\s+alarm:(\w+)")
_SILENT: Final = "{name} cannot be reached."
_DOWN: Final = (
    "{names} is down or unreachable.",
    "{names} are down or unreachable.",
)


def observed(
    seen: Observations, members: Sequence[Member], answers: Collection[Answer], now: Cluster
) -> Observations:
    """Return what the doctor has seen, with what has changed since then.

    So its findings are never older than the members' own answers, and a member that goes down is
    named at once, although the doctor needs time to look again.
    """
    facts = {each.url: each for each in seen.endpoints}
    statuses = [each.status for each in answers if each.is_up and each.status]
    return replace(
        seen,
        endpoints=[_facts(each, facts.get(each.endpoint)) for each in answers],
        members=sorted(members, key=lambda member: member.name),
        alarms=alarms_of(statuses) if statuses else seen.alarms,
        read_trouble="" if now.leaders else seen.read_trouble,
    )


def _facts(answer: Answer, before: EndpointFacts | None) -> EndpointFacts:
    facts = before or EndpointFacts(answer.endpoint)
    if answer.is_unknown:
        return replace(facts, is_for_root=True, trouble="") if answer.is_up else facts
    if answer.is_up:
        return replace(facts, status=answer.status, trouble="")
    return replace(facts, status=None, seconds=None, trouble=facts.trouble or answer.trouble)


def alarms_of(statuses: Collection[Status]) -> Sequence[Alarm]:
    """Return the alarms that members name in their status, which needs no quorum."""
    texts = [text for status in statuses for text in status.errors]
    found = dict.fromkeys(match.groups() for text in texts for match in _ALARM.finditer(text))
    return [
        Alarm(int(member_id), AlarmType[name])
        for member_id, name in found
        if name in AlarmType.__members__
    ]


def for_page(
    findings: Sequence[Finding], members: Sequence[Member]
) -> Iterator[Mapping[str, object]]:
    """Yield findings as the page shows them.

    That a member is down is said once, together with why its address cannot be reached.
    """
    down = {name for each in findings for name in _names_down(each)}
    addresses = {
        address_of(url) for each in members if each.name in down for url in each.client_urls
    }
    silent = [
        each
        for each in findings
        if each.what.template == _SILENT and each.what.values["name"] in addresses
    ]
    reasons = dict.fromkeys(each.why for each in silent if UNKNOWN not in each.why)
    for each in sorted(findings, key=lambda each: not _names_down(each)):  # it explains the others
        if each in silent:
            continue
        why = [each.why] if each.why else []
        yield {
            "severity": each.severity,
            "what": _told(each.what),
            "why": [_told(text) for text in (*(reasons if _names_down(each) else ()), *why)],
            "advice": _told(each.advice),
        }


def _names_down(finding: Finding) -> Sequence[str]:
    names: Any = finding.what.values["names"] if finding.what.template in _DOWN else ()
    return tuple(names)


def _told(value: Value) -> object:
    """Return a text with its template, so that the page can say it in another language."""
    if isinstance(value, tuple):
        return [_told(each) for each in value]
    if isinstance(value, Text):
        values = {name: _told(each) for name, each in value.values.items()}
        return {"text": str(value), "template": value.template, "values": values}
    return value
