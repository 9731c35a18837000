"""The active alarms of the cluster, stored in the backend."""

from collections.abc import Callable

from ...protos.etcdserverpb import CORRUPT, NONE, NOSPACE, AlarmMember, AlarmRequest, AlarmResponse
from ..mvcc.backend import Backend, Bucket

Alarm = int
"""A value of the ``AlarmType`` enum."""
_NAMES: dict[Alarm, str] = {NOSPACE: "NOSPACE", CORRUPT: "CORRUPT"}


def name_of(alarm: Alarm) -> str:
    """Return the name of an alarm type, or its number if it has none."""
    return _NAMES.get(alarm, str(alarm))


class Alarms:
    """An in-memory copy of the backend's alarm bucket, by alarm type and member."""

    def __init__(self, backend: Backend, *, is_legacy: Callable[[], bool] = lambda: False) -> None:
        self._is_legacy = is_legacy
        self._backend = backend
        self._raised: dict[tuple[Alarm, int], AlarmMember] = {}
        self.active: frozenset[Alarm] = frozenset()
        """The alarm types that any member has raised."""
        self.seen: set[tuple[Alarm, int]] = set()
        """The type and member ID of every alarm since startup, including cleared ones."""
        self.reload()

    def reload(self) -> None:
        """Load the alarms from the backend, on start and after a snapshot was installed."""
        self._raised.clear()
        for record, _ in self._backend.range(Bucket.ALARM, b"", None):
            alarm = AlarmMember.FromString(record)
            self._raised[alarm.alarm, alarm.memberID] = alarm
        self._update()

    def raised(self, alarm: Alarm = NONE) -> list[AlarmMember]:
        """Return the active alarms of one type, or of all types for NONE."""
        return [raised for (kind, _), raised in self._raised.items() if alarm in (NONE, kind)]

    def apply(self, request: AlarmRequest) -> AlarmResponse:
        """List, raise or clear alarms. The response contains the affected alarms."""
        if request.action == AlarmRequest.GET:
            return AlarmResponse(alarms=self.raised(request.alarm))
        if request.action == AlarmRequest.ACTIVATE:
            affected = self._raise(request.alarm, request.memberID)
        elif request.action == AlarmRequest.DEACTIVATE or self._is_legacy():
            affected = self._clear(request.alarm, request.memberID)
        else:  # etcd ignores an unknown action
            affected = None
        return AlarmResponse(alarms=[affected] if affected else [])

    def _raise(self, alarm: Alarm, member_id: int) -> AlarmMember | None:
        if alarm == NONE:
            return None
        raised = self._raised.get((alarm, member_id))
        if raised is None:
            raised = AlarmMember(memberID=member_id, alarm=alarm)  # type: ignore[arg-type]
            self._raised[alarm, member_id] = raised
            self._backend.put(Bucket.ALARM, raised.SerializeToString(), b"")
            self._update()
        return raised

    def _clear(self, alarm: Alarm, member_id: int) -> AlarmMember | None:
        cleared = self._raised.pop((alarm, member_id), None)
        if cleared is not None:
            self._backend.delete(Bucket.ALARM, cleared.SerializeToString())
            self._update()
        return cleared

    def _update(self) -> None:
        self.active = frozenset(alarm for alarm, _ in self._raised)
        self.seen |= self._raised.keys()
