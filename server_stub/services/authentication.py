"""Who calls: a user with a token or a certificate, and how one gets a token."""

from __future__ import annotations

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
    InternalRaftRequest,
)
from ..apply.applier import Applier
from ..auth.jwt_tokens import SignedTokens
from ..auth.tokens import new_prefix
from ..auth.user import ANYBODY, User
from .passwords import Passwords
from .proposals import Proposals
from .reads import Reads

CANNOT_SIGN: Final = Refusal(
    Code.FAILED_PRECONDITION,
    "etcdserver: this member has only the public key of tokens, and cannot make one",
)
_BEARER: Final = "Bearer "


def token_in(metadata: Mapping[str, str | bytes]) -> str | None:
    """Return the token that a client has sent, if any."""
    token = metadata.get("token") or metadata.get("authorization")
    return token if isinstance(token, str) else None


class Authenticator:
    """Identifies the callers of this member."""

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
    ) -> None:
        """``signed`` replaces simple tokens. ``clock`` is the one that entries are applied with.

        ``by_certificate``: whether the common name of a client's certificate is its user.
        """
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
        """Whether users are asked for."""
        return self.store.is_enabled

    async def user_of(self, metadata: Mapping[str, str | bytes], common_name: str) -> User:
        """Return who sent a request with this metadata, and this name in its certificate.

        Raises ``Refused(INVALID_AUTH_TOKEN)``, and for a token that this member may not know yet
        what :meth:`.Reads.barrier` raises.
        """
        token = token_in(metadata)
        if token is None:
            if self._by_certificate and common_name:
                return User(common_name, self.store.revision)
            return ANYBODY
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
        return User(name, self.store.revision)

    def _may_be_new(self, token: str) -> bool:
        """Whether a token comes from a login that this member has not applied yet."""
        index = token.rpartition(".")[2]
        return index.isdecimal() and len(index) < 20 and int(index) >= self._applier.index

    async def log_in(self, name: str, password: str) -> AuthenticateResponse:
        """Check a password, and return a token.

        If users or roles change meanwhile it starts over, as the password may be another one then.
        Raises ``Refused``.
        """
        await self._reads.barrier()
        while True:
            if not self.is_on:
                raise Refused(AUTH_NOT_ENABLED)
            if self._signed is not None and not self._signed.can_sign:
                raise Refused(CANNOT_SIGN)
            checked_at = self.store.revision
            await self._check(name, password)
            prefix = new_prefix() if self._signed is None else ""
            login = InternalAuthenticateRequest(name=name, simple_token=prefix)
            entry = InternalRaftRequest(authenticate=login)
            reply = cast("AuthenticateResponse", await self._proposals.propose(entry))
            if checked_at == self.store.revision:
                if self._signed is not None:
                    reply.token = await asyncio.to_thread(self._signed.sign, User(name, checked_at))
                return reply

    async def _check(self, name: str, password: str) -> None:
        """Raise ``Refused`` for a wrong password; that takes as long for a user who is none."""
        user = self.store.find_user(name)
        has_none = user is not None and user.options.no_password
        hashed = None if user is None or has_none else user.password
        matches = await self._passwords.matches(password, hashed)
        if has_none:
            raise Refused(NO_PASSWORD_USER)
        if not matches:
            raise Refused(AUTH_FAILED)
