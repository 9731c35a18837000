"""Shared code for commands that send one write request and print a confirmation."""

from collections.abc import Callable

from google.protobuf.message import Message

from ...protos.rpc import Rpc
from ..session import Session


def change[Request: Message, Reply: Message](
    session: Session,
    rpc: Rpc[Request, Reply],
    request: Request,
    message: str | Callable[[Reply], str],
) -> None:
    """Send a request and print ``message``, which may be a function of the response.

    An unsupported output format is rejected before the request is sent.
    """
    session.out.reject_unsupported_format(rpc.reply)
    reply = session.etcd.call(rpc, request)
    text = message if isinstance(message, str) else message(reply)
    session.out.reply(reply, lambda: session.out.text(text))
