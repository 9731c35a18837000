"""The checks that find out which cluster a connection leads to."""

from collections.abc import Collection
from contextlib import suppress
from typing import Any, NamedTuple

from ....balancers.api import Identity
from ....protos.errors import Code
from ....protos.rpcs import KV_TXN
from ...error_handler.classification import TOKEN_REJECTIONS, http_status, is_unanswered
from ...errors import CallError
from ...runtime.flow import AttemptFailed, Flow
from ..connection import EarlyCall
from .requests import Requests, is_from_learner


class MemberList(NamedTuple):
    """The members that one member knows of."""

    client_urls: tuple[tuple[str, ...], ...] = ()
    """The advertised URLs of each member. Empty if the server does not reveal them."""
    is_blank: bool = False
    """Whether it is the only member and has never stored a key, like a member that was wiped."""

    def accounts_for(self, responding: Collection[str], others: Collection[str]) -> bool:
        """Return whether most of the client's endpoints can belong to this cluster.

        ``responding`` are the endpoints that have reported its ID. If none of them is advertised,
        the client uses other names for the members, and only their number can be compared.
        """
        if not self.client_urls:
            return True
        advertised = {url for member in self.client_urls for url in member}
        count = len(self.client_urls)
        if not advertised.isdisjoint(responding):
            count = min(count, len(responding) + sum(url in advertised for url in others))
        return 2 * count > len(responding) + len(others)


def identify(requests: Requests, early_call: EarlyCall | None = None) -> Flow[Identity | str]:
    """Ask a connection for its cluster ID. Return the identity, or why there is none.

    etcd serves an empty transaction locally and to anyone, even without a leader or a token, while
    most other RPCs require a user. A learner rejects it, and is asked for its Status instead.
    ``early_call`` is that transaction, if it has been sent already.
    """
    subchannel, clock = requests.subchannel, requests.dispatcher.clock
    if was_learner := subchannel.info.is_learner:
        yield from requests.await_token()
    started = early_call.sent_at if early_call else clock()
    lacks_etcd = False
    for uses_status in (was_learner, not was_learner):
        try:
            if uses_status:
                response = yield from requests.status()
            else:
                response = yield requests.send(KV_TXN)._replace(subchannel=early_call or subchannel)
                requests.learn(is_learner=False)
        except AttemptFailed as failed:
            if is_unanswered(failed):
                return failed.text or failed.code.name
            if is_from_learner(failed):
                requests.learn(is_learner=True)
            lacks_etcd = failed.code is Code.UNIMPLEMENTED or http_status(failed.text) in (405, 415)
            if failed.text not in TOKEN_REJECTIONS:
                continue
            response = yield from _ask_as_user(requests, clock() - started)
        if response is not None:
            ids = response.header.cluster_id, response.header.member_id
            return Identity(*ids, subchannel.info.is_learner, clock() - started)
    if subchannel.info.is_learner:
        requests.renew_token()
        return "a learner that does not report its cluster ID"
    requests.learn(lacks_etcd=lacks_etcd)
    return Identity(seconds=clock() - started)


def _ask_as_user(requests: Requests, round_trip: float) -> Flow[Any]:
    """Return a response with a header, or None, from a member that rejects anonymous requests.

    It has taken a gateway's ``authorization`` header for a token. The client cannot log in through
    connections that have not been identified yet, so it may have to log in on this one. That
    includes a token that hangs after a restore (token_check.py).
    """
    if (login := requests.login) is None:
        return None
    for known in filter(None, (requests.token(), login.check_tokens.get(requests.subchannel.url))):
        seconds = min(requests.seconds, known.hangs_after(round_trip))
        with suppress(AttemptFailed):
            return (yield requests._replace(seconds=seconds).send(KV_TXN, known.metadata))
    with suppress(AttemptFailed, CallError):
        if login.username is not None:
            return (yield from login.log_in_on(requests.subchannel, requests.seconds))
        yield from requests.await_token()
        if token := requests.token():
            return (yield requests.send(KV_TXN, token.metadata))
    return None


def list_members(requests: Requests) -> Flow[MemberList | str]:
    """Ask a member for its own member list. Return the list, or why there was no response.

    The request carries no token. A wiped member has authentication disabled and is no learner, so a
    rejection rules one out.
    """
    if requests.subchannel.info.is_learner:
        return MemberList()
    try:
        members = yield from requests.members()
        urls = tuple(tuple(each.clientURLs) for each in members or ())
        if len(urls) != 1:
            return MemberList(urls)
        response = yield requests.send(KV_TXN)
    except AttemptFailed as failed:
        return (failed.text or failed.code.name) if is_unanswered(failed) else MemberList()
    return MemberList(urls, is_blank=response.header.revision <= 1)


def is_direct(requests: Requests) -> Flow[bool]:
    """Return whether the member list shows that an endpoint can lead to only one member."""
    yield from requests.await_token()
    token, url = requests.token(), requests.subchannel.endpoint.url
    try:
        members = (yield from requests.members(token.metadata if token else ())) or ()
    except AttemptFailed:
        return False
    return len(members) == 1 or sum(url in each.clientURLs for each in members) == 1
