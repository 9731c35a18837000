"""Detection of newly enabled authentication, for a client with a user name and a certificate.

While authentication is disabled, a login brings no token. Other clients learn from a rejected
request that it has been enabled. But etcd accepts a request without a token as the user of the
client's certificate, who may have more rights than the configured user.

So the client regularly sends an empty transaction with an invalid token, which a member ignores
until authentication is enabled. That needs no quorum and no password, and does not count as a
failed request. etcd before 3.4.28 and 3.5.10 always rejects it, and gets a login instead.
"""

from collections.abc import Iterator
from functools import partial
from math import inf
from typing import Final

from ...protos.rpcs import KV_TXN
from ..auth.login import Login
from ..auth.token import Token
from ..error_handler.classification import UNKNOWN_TOKEN
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import AttemptFailed, Flow
from .checks import Checks
from .checks.requests import Requests
from .pool import Pool
from .subchannel import State, Subchannel

INTERVAL_SECONDS: Final = 5.0
_INVALID_TOKEN: Final = (("token", "none"),)


class CertificateUserCheck:
    """The checks that end a client's calls and streams as the user of its certificate."""

    def __init__(self, login: Login, dispatcher: Dispatcher, checks: Checks, pool: Pool) -> None:
        self._login = login
        self._dispatcher = dispatcher
        self._checks = checks
        self._pool = pool
        self._watched: Token | None = None
        """The empty token with which calls and streams may be passing as the certificate's user."""
        self._checked_at = -inf
        self._was_rejected = False
        """Whether a member has rejected the invalid token since the last real token.

        If the client has an empty token nevertheless, that member rejects every token.
        """

    def poll(self, now: float) -> float:
        """Start the work that is due, and return when more will be. The lock is held."""
        token = self._login.session.token
        if token is None or token.metadata:
            self._was_rejected = self._was_rejected and token is None
            self._reopen_streams()
            return inf
        exposed = list(self._exposed())
        if not exposed:  # a new connection causes another poll
            return inf
        self._watched = token
        if now >= max(self._checked_at, token.issued) + INTERVAL_SECONDS:
            self._checked_at = now
            if self._was_rejected:
                self._dispatcher.defer(self._login.renew_empty_token)
            else:
                for subchannel in exposed:  # a partitioned member may not know of the change
                    self._dispatcher.defer(self._start, subchannel, token)
        return max(self._checked_at, token.issued) + INTERVAL_SECONDS

    def _exposed(self) -> Iterator[Subchannel]:
        for each in self._pool.current.values():
            is_serving = each.state is State.READY and not each.info.is_learner
            if is_serving and self._checks.has_certificate(each):
                yield each

    def _reopen_streams(self) -> None:
        """Reopen all streams, because etcd identifies a stream's user by its first headers."""
        token, self._watched = self._watched, None
        if token is not None:
            subchannels = [*self._pool.current.values(), *self._pool.others]
            token.rejected_by.update(subchannels)  # for a stream that is just being opened
            self._dispatcher.defer(self._pool.drain, *subchannels)

    def _start(self, subchannel: Subchannel, token: Token) -> None:
        then = partial(self._checked, token)
        self._checks.start(_rejects_token, subchannel, then, lambda _: False, INTERVAL_SECONDS)

    def _checked(self, token: Token, is_rejected: bool) -> None:
        if is_rejected and self._login.session.token is token:
            self._was_rejected = True
            self._login.session.discard(token)  # calls now wait for a login
            self._dispatcher.run()


def _rejects_token(requests: Requests) -> Flow[bool]:
    try:
        yield requests.send(KV_TXN, _INVALID_TOKEN)
    except AttemptFailed as failed:
        return failed.text in UNKNOWN_TOKEN
    return False
