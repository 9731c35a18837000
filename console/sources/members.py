"""How the members are, each asked by itself."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from time import monotonic
from typing import Final

from ...client.channel.endpoint_view import ConnectivityState
from ...client.doctor.observations import HANGS, address_of
from ...client.errors import (
    CallError,
    EtcdError,
    NotSent,
    PermissionDenied,
    TimedOut,
    Unauthenticated,
)
from ...client.operations.members import Member
from ..notes import Notes
from ..notes_file import Role
from ..reader import Reader
from ..standing import NO_TOKEN, Answer, Standing, standings
from .source import Source

INTERVAL_SECONDS: Final = 2.0
PATIENCE_SECONDS: Final = 1.0
SHORT_SECONDS: Final = 0.3
"""How long those that have answered wait for the others, before they are shown."""


class Members(Source):
    """The members, and the last answer of each. One that hangs does not delay the others."""

    is_of_keys = False

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self.members: Sequence[Member] = ()
        """Empty: no member has answered yet."""
        self.answers: dict[str, Answer] = {}

    @property
    def standings(self) -> Sequence[Standing]:
        return standings(self.members, self.answers.values())

    async def follow(self) -> None:
        await self._list()  # then the client knows its endpoints, too
        while True:
            began = monotonic()
            endpoints = list(self.etcd.endpoints)
            self.answers = {url: self.answers.get(url, Answer(url)) for url in endpoints}
            early = asyncio.get_running_loop().call_later(SHORT_SECONDS, self.changed)
            try:
                await asyncio.gather(self._list(), *map(self._ask, endpoints))
            finally:
                early.cancel()
            self._note()
            self.changed()
            await asyncio.sleep(max(began + INTERVAL_SECONDS - monotonic(), 0))

    async def _list(self) -> None:
        try:
            self.members = await self.etcd.members(serializable=True, timeout=PATIENCE_SECONDS)
        except Unauthenticated:
            raise
        except CallError:
            pass  # the endpoints tell why

    async def _ask(self, url: str) -> None:
        before = self.answers[url]
        try:
            status = await self.etcd.status(url, timeout=PATIENCE_SECONDS)
        except PermissionDenied as error:
            answer = Answer(url, None, is_up=True, trouble=error.text)
        except EtcdError as error:
            if self._lacks_token(url, error):
                is_again = before.is_up and before.status is None  # one login may just be slow
                answer = Answer(url, None, is_up=True, trouble=NO_TOKEN if is_again else "")
            else:
                is_up = _is_still_up(before, error)
                answer = Answer(url, before.status, is_up, _reason(error, url))
        else:
            answer = Answer(url, status, is_up=True)
        self.answers[url] = answer

    def _lacks_token(self, url: str, error: EtcdError) -> bool:
        """Whether a member runs, and was not asked: without a quorum nobody can log in."""
        view = self.etcd.endpoints.get(url)
        is_connected = view is not None and view.state is ConnectivityState.READY
        return is_connected and isinstance(error, NotSent) and "no token" in error.text

    def _note(self) -> None:
        """Note what each member does."""
        told = [each.status.header for each in self.answers.values() if each.status]
        if not told or not self.members:
            return
        if self.notes.cluster_id is None:  # without a quorum nothing else tells it
            self.notes.open(told[0].cluster_id)
        roles: dict[str, Role] = dict.fromkeys(self.notes.roles, "removed")
        for each in self.standings:
            roles[each.name] = each.role or "unseen"
        self.notes.note_roles(roles)


def _is_still_up(before: Answer, error: EtcdError) -> bool:
    """Whether a member that has not answered counts as running: one late answer says little."""
    return before.is_up and not before.trouble and not isinstance(error, NotSent)


def _reason(error: EtcdError, url: str) -> str:
    if isinstance(error, TimedOut):
        return HANGS
    if not isinstance(error, CallError):
        return str(error)
    return error.reasons.get(url, error.text).removeprefix(f"{address_of(url)}: ")
