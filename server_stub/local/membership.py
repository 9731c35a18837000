"""Membership changes that are retried until the cluster accepts them."""

from collections.abc import Callable, Sequence
from typing import Final

from google.protobuf.message import Message
lazy from tenacity import Retrying, retry_if_exception, stop_after_delay, wait_fixed

from ...protos import errors
from ...protos.etcdserverpb import (
    Member,
    MemberAddRequest,
    MemberListRequest,
    MemberPromoteRequest,
    MemberRemoveRequest,
)
from ...protos.rpc import Rpc
from ...protos.rpcs import (
    CLUSTER_MEMBER_ADD,
    CLUSTER_MEMBER_LIST,
    CLUSTER_MEMBER_PROMOTE,
    CLUSTER_MEMBER_REMOVE,
)
from .calls import CallFailed, Login, call_as
from .certificates import ClientSettings

CALL_SECONDS: Final = 10.0
_POLL_SECONDS: Final = 0.05
_TRANSIENT_ERRORS: Final = {
    errors.UNHEALTHY.text,  # for 5 s after startup or a partition
    errors.NOT_ENOUGH_STARTED.text,
    errors.LEARNER_NOT_READY.text,
    errors.NOT_LEADER.text,
}
_TRANSIENT_CODES: Final = {"UNAVAILABLE", "DEADLINE_EXCEEDED"}


class Membership:
    """A client for a cluster's membership API.

    ``endpoint`` is called before each attempt and returns the member to contact. A change raises
    ``CallFailed`` on a permanent error, or on a transient error that outlasts its timeout.
    """

    def __init__(
        self, endpoint: Callable[[], str], login: Login | None, tls: ClientSettings | None = None
    ) -> None:
        self._endpoint = endpoint
        self._login = login
        self._tls = tls

    def members(self) -> Sequence[Member]:
        """List the current members with a linearizable read."""
        return self._members(self._endpoint())

    def add(self, peer_url: str, *, is_learner: bool, timeout_seconds: float) -> Member:
        """Add a member that has not started yet."""
        request = MemberAddRequest(peerURLs=[peer_url], isLearner=is_learner)
        return self._retry(
            lambda endpoint: self._call(endpoint, CLUSTER_MEMBER_ADD, request).member,
            lambda members: _find(members, peer_url),
            timeout_seconds,
        )

    def promote(self, peer_url: str, timeout_seconds: float) -> None:
        """Promote a learner as soon as it has caught up."""

        def promote(endpoint: str) -> bool:
            member = _find(self._members(endpoint), peer_url)
            request = MemberPromoteRequest(ID=member.ID if member is not None else 0)
            self._call(endpoint, CLUSTER_MEMBER_PROMOTE, request)
            return True

        def is_promoted(members: Sequence[Member]) -> bool | None:
            member = _find(members, peer_url)
            return True if member is not None and not member.isLearner else None

        self._retry(promote, is_promoted, timeout_seconds)

    def remove(self, peer_url: str, timeout_seconds: float) -> None:
        """Remove a member. Does nothing if no member has this peer URL."""

        def remove(endpoint: str) -> bool:
            member = _find(self._members(endpoint), peer_url)
            if member is not None:
                request = MemberRemoveRequest(ID=member.ID)
                self._call(endpoint, CLUSTER_MEMBER_REMOVE, request)
            return True

        self._retry(
            remove,
            lambda members: True if _find(members, peer_url) is None else None,
            timeout_seconds,
        )

    def _call[Request: Message, Reply: Message](
        self, endpoint: str, rpc: Rpc[Request, Reply], request: Request
    ) -> Reply:
        return call_as(self._login, endpoint, rpc, request, CALL_SECONDS, self._tls)

    def _members(self, endpoint: str) -> Sequence[Member]:
        request = MemberListRequest(linearizable=True)
        return self._call(endpoint, CLUSTER_MEMBER_LIST, request).members

    def _retry[T](
        self,
        change: Callable[[str], T],
        outcome: Callable[[Sequence[Member]], T | None],
        timeout_seconds: float,
    ) -> T:
        """Retry ``change`` until it succeeds.

        After an ambiguous failure, ``outcome`` inspects the member list. It returns the result if
        the change was applied, and None otherwise.
        """
        # Imported lazily to speed up startup. Most clusters never change their membership.
        may_have_applied = False

        def attempt() -> T:
            nonlocal may_have_applied
            endpoint = self._endpoint()
            if may_have_applied and (done := outcome(self._members(endpoint))) is not None:
                return done
            try:
                return change(endpoint)
            except CallFailed as failed:
                may_have_applied |= failed.text not in _TRANSIENT_ERRORS
                raise

        retrying = Retrying(
            retry=retry_if_exception(_is_transient),
            wait=wait_fixed(_POLL_SECONDS),
            stop=stop_after_delay(timeout_seconds),
            reraise=True,
        )
        return retrying(attempt)


def _is_transient(error: BaseException) -> bool:
    """Return whether a retry may succeed."""
    return isinstance(error, CallFailed) and (
        error.text in _TRANSIENT_ERRORS or error.code in _TRANSIENT_CODES
    )


def _find(members: Sequence[Member], peer_url: str) -> Member | None:
    return next((member for member in members if peer_url in member.peerURLs), None)
