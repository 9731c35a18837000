"""The search for a key that the user may read, for the client's own linearizable reads."""

from contextlib import suppress
from math import inf
from typing import Final

from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ...protos.authpb import Permission
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import Flow
from .login import Login

SEARCH_SECONDS: Final = 300.0
"""The minimum time between two searches."""


class ReadableKey:
    """The key that quorum checks read. It is empty until a search has found one."""

    def __init__(self, login: Login, dispatcher: Dispatcher) -> None:
        self._login = login
        self._dispatcher = dispatcher
        self.key = b""
        self._search_at = -inf

    def denied(self) -> None:
        """Take a key from the user's permissions. Every user may read their own roles."""
        username, now = self._login.username, self._dispatcher.clock()
        if username is not None and now >= self._search_at:
            self._search_at = now + SEARCH_SECONDS
            self._dispatcher.spawn(self._search(username), failed=lambda _: None)

    def _search(self, username: str) -> Flow[None]:
        invoke = self._login.invoke
        with suppress(Exception, SystemExit):  # the next call reports a problem that persists
            user = yield from invoke(rpcs.AUTH_USER_GET, pb.AuthUserGetRequest(name=username), None)
            for name in user.roles:
                role = yield from invoke(rpcs.AUTH_ROLE_GET, pb.AuthRoleGetRequest(role=name), None)
                for permission in role.perm:
                    if permission.permType != Permission.WRITE:
                        self.key = permission.key
                        return
