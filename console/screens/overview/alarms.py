"""Active alarms, and the members that raised them. No I/O."""

import re
from collections.abc import Collection, Sequence
from typing import Final

from ....client.operations.maintenance import Alarm, AlarmType, Status
from ...member_names import member_label
from ...member_state import MemberState

_ALARM: Final = re.compile(r"memberID:(\d+)\s+alarm:(\w+)")


def alarms_of(statuses: Collection[Status]) -> Sequence[Alarm]:
    """Return the alarms listed in status responses. Unlike the Alarm RPC, these need no quorum."""
    errors = [error for status in statuses for error in status.errors]
    pairs = {match.groups() for error in errors for match in _ALARM.finditer(error)}
    return [
        Alarm(int(member_id), AlarmType[name])
        for member_id, name in sorted(pairs)  # etcd's order changes with every response
        if name in AlarmType.__members__
    ]


def raised_by(
    members: Sequence[MemberState], alarms: Collection[Alarm], kind: AlarmType
) -> Sequence[str]:
    """Return the sorted names of the members with an alarm of this kind, even removed ones."""
    names = {each.id: each.name for each in members}
    ids = {alarm.member_id for alarm in alarms if alarm.type is kind}
    return sorted(names.get(each) or member_label("", each) for each in ids)
