"""Requests that change something, and are answered with a line of text."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from google.protobuf.message import Message

from ...protos.rpc import Rpc
from ..session import Session

Request = TypeVar("Request", bound=Message)
Reply = TypeVar("Reply", bound=Message)


def change(
    session: Session, rpc: Rpc[Request, Reply], request: Request, told: str | Callable[[Reply], str]
) -> None:
    """Send a request, and print what it has done; ``told``: that, or how to find it in the reply.

    A format that the reply does not have is refused before anything is changed.
    """
    session.out.refuse_missing(rpc.reply)
    reply = session.etcd.call(rpc, request)
    text = told if isinstance(told, str) else told(reply)
    session.out.reply(reply, lambda: session.out.text(text))
