"""Caller identification by token or client certificate, and password login."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Final, cast

from ...protos.errors import (
    AUTH_FAILED,
    AUTH_NOT_ENABLED,
    INVALID_AUTH_TOKEN,
    NO_PASSWORD_USER,
    Code,
    Refusal,
    Refused,
)
from ...protos.etcdserverpb import (
    AuthenticateResponse,
    InternalAuthenticateRequest,
)
from ..apply.applier import Applier
from ..auth.jwt_tokens import SignedTokens
from ..auth.names import build, entry_for, is_utf8
from ..auth.tokens import new_prefix
from ..auth.user import ANONYMOUS, User
from .passwords import Passwords
from .proposals import Proposals
from .reads import Reads

CANNOT_SIGN: Final = Refusal(
    Code.FAILED_PRECONDITION,
    "etcdserver: this member cannot issue tokens because --auth-token has no priv-key",
)
NAME_NOT_UTF8: Final = Refusal(
    Code.INVALID_ARGUMENT,
    "etcdserver: a string must be UTF-8 unless it is the name of an existing user or role",
)
NAME_STOPS_ETCD: Final = Refusal(
    Code.FAILED_PRECONDITION,
    "etcdserver: a name that is not UTF-8 cannot be used while the cluster has etcd 3.7 members",
)
_BEARER: Final = "Bearer "


def token_in(metadata: Mapping[str, str | bytes]) -> str | None:
    """Return the token in a call's metadata, if there is one."""
    token = metadata.get("token") or metadata.get("authorization")
    return token if isinstance(token, str) else None


class Authenticator:
    """The service that identifies this member's callers and logs them in."""

    def __init__(
        self,
        applier: Applier,
        reads: Reads,
        proposals: Proposals,
        passwords: Passwords,
        signed: SignedTokens | None,
        clock: Callable[[], float],
        *,
        by_certificate: bool,
        may_have_etcd_3_7: Callable[[], bool],
    ) -> None:
        """Create the service.

        ``signed`` replaces simple tokens with JWTs. ``clock`` must be the applier's clock. With
        ``by_certificate``, the common name of a client certificate names the user.
        """
        self._may_have_etcd_3_7 = may_have_etcd_3_7
        self.store = applier.auth
        self.authorizer = applier.authorizer
        self._applier = applier
        self._reads = reads
        self._proposals = proposals
        self._passwords = passwords
        self._signed = signed
        self._clock = clock
        self._by_certificate = by_certificate

    @property
    def is_on(self) -> bool:
        """Whether authentication is enabled."""
        return self.store.is_enabled

    async def user_of(self, metadata: Mapping[str, str | bytes], common_name: str) -> User:
        """Return the user identified by a call's metadata or its certificate's common name.

        Raises:
            Refused: The token is invalid, or this member could not catch up to verify it.
        """
        token = token_in(metadata)
        if token is None:
            if self._by_certificate and common_name:
                return User(common_name, self.store.revision)
            return ANONYMOUS
        token = token.removeprefix(_BEARER)
        if self._signed is not None:
            user = self._signed.user_of(token)
            if user is None:
                raise Refused(INVALID_AUTH_TOKEN)
            return user
        name = self.store.tokens.user_of(token, self._clock())
        if name is None and self._may_be_new(token):
            await self._reads.barrier()
            name = self.store.tokens.user_of(token, self._clock())
        if name is None:
            raise Refused(INVALID_AUTH_TOKEN)
        if not is_utf8(name):
            self.check_proposable(name)  # it goes into the header of each write
        return User(name, self.store.revision)

    def check_proposable(self, text: str) -> None:
        """Raise ``Refused`` if a string must not be written to the log.

        etcd 3.7 exits on an entry with a string that is not UTF-8. Such a string is accepted only
        as the name of a user or role that etcd 3.5 or 3.6 added, so that it stays usable.
        """
        if is_utf8(text):
            return
        if self.store.find_user(text) is None and self.store.find_role(text) is None:
            raise Refused(NAME_NOT_UTF8)
        if self._may_have_etcd_3_7():
            raise Refused(NAME_STOPS_ETCD)

    def _may_be_new(self, token: str) -> bool:
        """Return whether a token may come from a login that this member has not applied yet."""
        index = token.rpartition(".")[2]
        return index.isdecimal() and len(index) < 20 and int(index) >= self._applier.index

    async def log_in(self, name: str, password: str) -> AuthenticateResponse:
        """Verify a password and return a token, or raise ``Refused``.

        The login starts over if the auth revision changes, because the password may have changed.
        """
        await self._reads.barrier()
        while True:
            if not self.is_on:
                raise Refused(AUTH_NOT_ENABLED)
            if self._signed is not None and not self._signed.can_sign:
                raise Refused(CANNOT_SIGN)
            checked_at = self.store.revision
            await self._verify_password(name, password)
            self.check_proposable(name)
            prefix = new_prefix() if self._signed is None else ""
            login = build(InternalAuthenticateRequest, name=name, simple_token=prefix)
            entry = entry_for("authenticate", login)
            reply = cast("AuthenticateResponse", await self._proposals.propose(entry))
            if checked_at == self.store.revision:
                if self._signed is not None:
                    reply.token = await asyncio.to_thread(self._signed.sign, User(name, checked_at))
                return reply

    async def _verify_password(self, name: str, password: str) -> None:
        """Raise ``Refused`` for a wrong password. An unknown user takes just as long."""
        user = self.store.find_user(name)
        no_password = user is not None and user.no_password
        hashed = None if user is None or no_password else user.password
        matches = await self._passwords.matches(password, hashed)
        if no_password:
            raise Refused(NO_PASSWORD_USER)
        if not matches:
            raise Refused(AUTH_FAILED)
