"""The client's own requests, which bypass the balancer and the interceptors."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

from ....balancers.api import Health
from ....protos.errors import Code
from ....protos.rpc import Rpc
from ....protos.rpcs import AUTH_AUTHENTICATE, LEASE_LEASE_KEEP_ALIVE, WATCH_WATCH
from ...error_handler.classification import has_lost_route, is_unanswered
from ...liveness.budget import Budget
from ...liveness.limits import CHECK_SECONDS, PATIENCE_SECONDS, PROXY_TRIES
from ...liveness.signal import Signal
from ...runtime import events
from ...runtime.dispatcher import Dispatcher
from ...runtime.flow import AttemptFailed, Flow, Metadata, Send, Step, with_metadata, wrap_steps
from ...server_profile import Profile
from ..failure_reason import cause
from ..history import History
from ..subchannel import Subchannel
from .health import check_quorum
from .requests import Requests
lazy from ...auth import token_check
lazy from ...auth.login import Login
lazy from ...auth.token import Token
lazy from ...auth.token_check import TokenChecks

QUICK_SECONDS: Final = 0.1
"""The timeout of all but the last try of a check's request behind a proxy. Otherwise, one hung
member would make the whole connection look dead."""

_PROXY_LIMITATIONS: Final = {
    LEASE_LEASE_KEEP_ALIVE.path: "renews leases without the user's token (etcd requires it "
    "since 3.4.42, 3.5.28 and 3.6.9)",
    WATCH_WATCH.path: "creates all watches with the token of its first watch, even after that "
    "token has expired",
}


class Checks:
    """The background execution of checks. Call the methods without the lock."""

    def __init__(
        self,
        login: Login | None,
        dispatcher: Dispatcher,
        history: History,
        budget: Budget,
        signal: Signal,
        metadata: Metadata,
        has_certificate: bool,
    ) -> None:
        self._dispatcher = dispatcher
        self._budget = budget
        self._signal = signal
        self.metadata = metadata
        """The client's ``metadata`` setting, which every check carries."""
        self.tokens: TokenChecks | None = None
        if login:
            self.tokens = token_check.TokenChecks(
                login, dispatcher, budget, signal, metadata, history.suspect
            )
        self._has_certificate = has_certificate
        self._login = login
        self._sampled: set[Subchannel] = set()
        """The connections on which :meth:`sample` has a check in flight."""
        self._asked_if_proxy: set[str] = set()

    def has_certificate(self, subchannel: Subchannel) -> bool:
        """Return whether a connection presents a client certificate."""
        endpoint = subchannel.endpoint
        if endpoint.tls is not None:
            return endpoint.tls.cert is not None
        return endpoint.secure and self._has_certificate

    def start[T](
        self,
        check: Callable[[Requests], Flow[T]],
        subchannel: Subchannel,
        then: Callable[[T], None],
        failed: Callable[[str], T],
        seconds: float = CHECK_SECONDS,
    ) -> None:
        """Run a check, and pass its result to ``then``. ``failed`` builds it if it cannot start."""
        has_certificate = self.has_certificate(subchannel)
        requests = Requests(subchannel, seconds, self._dispatcher, has_certificate, self._login)
        flow = check(requests)
        flow = wrap_steps(flow, partial(self._execute, subchannel))
        if self.tokens:
            flow = self.tokens.guard(flow)
        self._dispatcher.spawn(with_metadata(flow, self.metadata), then, lambda e: failed(cause(e)))

    def sample(self, subchannels: Sequence[Subchannel], *, is_free: bool) -> None:
        """Time a quorum check on the first connection that has none in flight, within the budget.

        While all calls wait for a login, no other request shows how fast the members respond.
        """
        dispatcher = self._dispatcher
        with dispatcher.lock:
            busy = self._sampled | {each for each in subchannels if each.liveness.is_checking}
            idle = [each for each in subchannels if each.is_connected and each not in busy]
            sent_at = dispatcher.clock()
            if not (idle and (is_free or self._budget.allows(sent_at))):
                return
            self._sampled.add(subchannel := idle[0])

        def then(result: Health) -> None:
            with dispatcher.lock:
                self._sampled.discard(subchannel)
                if result.answered and result.has_leader:
                    now, state = dispatcher.clock(), subchannel.liveness
                    tried_at = max(sent_at, state.asked_at)
                    self._signal.record(tried_at, now)
                    state.latency.add(now - tried_at, now)
                    state.passed_at = max(state.passed_at, sent_at)
            dispatcher.announce()

        failed = Health(serving=False, answered=False)
        self.start(check_quorum, subchannel, then, lambda _: failed, PATIENCE_SECONDS)

    def _execute(self, subchannel: Subchannel, step: Step) -> Flow[Any]:
        """Send a check's request, and note which member has responded."""
        if type(step) is not Send or step.rpc is AUTH_AUTHENTICATE or step.overdue_after:
            return (yield step)
        seconds = self._signal.limit(QUICK_SECONDS)
        tries = PROXY_TRIES - 1 if subchannel.has_proxy else 0
        while True:
            subchannel.liveness.asked_at = self._dispatcher.clock()
            try:
                response = yield step._replace(timeout_seconds=seconds) if tries else step
                break
            except AttemptFailed as failed:
                if subchannel.record.has_served and has_lost_route(failed, step.rpc):
                    with self._dispatcher.lock:  # those rejections were the same error page
                        subchannel.learn(status_denied_for=None, rejects_member_list=False)
                    raise AttemptFailed(Code.UNAVAILABLE, failed.text or failed.code.name) from None
                if not (tries and is_unanswered(failed)):
                    raise
            step, tries = step._replace(subchannel=subchannel), tries - 1  # not an EarlyCall again
        with self._dispatcher.lock:
            if header := getattr(response, "header", None):
                subchannel.observe_member(header.member_id)
        return response

    def warn_if_grpc_proxy(self, subchannel: Subchannel, token: Token) -> None:
        """Find out, once for each endpoint, whether a stream with a token passes grpc-proxy."""

        def check(requests: Requests) -> Flow[None]:
            try:
                yield from requests.members(token.metadata)
                if subchannel.info.profile is Profile.GRPC_PROXY:
                    events.grpc_proxy_with_authentication(subchannel.url)
            except AttemptFailed as failed:  # the proxy responds by itself, never with an error
                if is_unanswered(failed):
                    self._asked_if_proxy.discard(subchannel.url)

        if subchannel.url not in self._asked_if_proxy and not subchannel.info.is_learner:
            self._asked_if_proxy.add(subchannel.url)
            self.start(check, subchannel, lambda _: None, lambda _: None)


def diagnose_stream(subchannel: Subchannel, rpc: Rpc[Any, Any]) -> str:
    """Return the likely reason why a stream with a token is not served, or the empty string.

    grpc-proxy serves its clients' streams from separate upstream streams, and does not pass on
    their errors. No client can change which token those carry, so it can only name the cause.
    """
    if subchannel.info.profile is not Profile.GRPC_PROXY:
        return ""
    return (
        f"the endpoint is etcd's grpc-proxy, which {_PROXY_LIMITATIONS[rpc.path]}; "
        "connect to the members directly or through a TCP load balancer"
    )
