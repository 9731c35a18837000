"""The ``alarm`` commands."""

import click

from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..flags import Verb, Verbs
from ..session import Session, with_session
from .arguments import check_count


@click.group(cls=Verbs)
def alarm() -> None:
    """List and disarm alarms.

    A member raises NOSPACE when its database exceeds the quota, and CORRUPT when its data differs
    from that of the other members.
    """


@alarm.command("list", cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def list_(session: Session, words: tuple[str, ...]) -> None:
    """List the active alarms."""
    check_count(words, 0, 0, "alarm list command accepts no arguments")
    _show(session, _active(session))


@alarm.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@with_session
def disarm(session: Session, words: tuple[str, ...]) -> None:
    """Disarm all alarms.

    For NOSPACE, first free space with the compaction and defrag commands.
    """
    check_count(words, 0, 0, "alarm disarm command accepts no arguments")
    session.out.reject_unsupported_format(pb.AlarmResponse)
    disarmed = pb.AlarmResponse()
    for each in _active(session).alarms:
        request = pb.AlarmRequest(
            action=pb.AlarmRequest.DEACTIVATE, memberID=each.memberID, alarm=each.alarm
        )
        disarmed.alarms.extend(session.etcd.call(rpcs.MAINTENANCE_ALARM, request).alarms)
    _show(session, disarmed)


def _active(session: Session) -> pb.AlarmResponse:
    request = pb.AlarmRequest(action=pb.AlarmRequest.GET)
    return session.etcd.call(rpcs.MAINTENANCE_ALARM, request)


def _show(session: Session, reply: pb.AlarmResponse) -> None:
    def simple() -> None:
        for each in reply.alarms:
            text = f"memberID:{each.memberID} alarm:{pb.AlarmType.Name(each.alarm)}"
            session.out.line(text if session.out.since("3.7") else f"{text} ")

    session.out.reply(reply, simple)
