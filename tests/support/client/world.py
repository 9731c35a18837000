"""A client whose members, clock and background work the test controls."""

from dataclasses import dataclass
from math import inf
from random import Random

from etcd_pinwheel.client.balancing import Backoff, policy_of
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.interceptors import CallOptions
from etcd_pinwheel.client.interceptors.caller import Caller
from etcd_pinwheel.client.runtime.flow import DEADLINE_TEXT, AttemptFailed, Send, Sleep
from etcd_pinwheel.protos import errors, rpcs
from etcd_pinwheel.protos.errors import Code

A, B, C = URLS = "http://a:2379", "http://b:2379", "http://c:2379"
OURS, THEIRS = 0xAAA, 0xBBB


@dataclass
class Member:
    cluster_id: int = OURS
    revision: int = 1
    is_up: bool = True
    accepts: bool = True
    """Whether connecting to it completes. If not, the attempt hangs."""
    has_quorum: bool = True
    is_learner: bool = False
    seconds: float = 0.001


def rejection(row):
    return AttemptFailed(row.code, row.text)


class World:
    """The runtime of a client. ``served`` lists the application's requests as (URL, request)."""

    def __init__(
        self, members=None, *, policy="health_aware", cluster_id=None, interceptors=(), **options
    ):
        self.members = members or {url: Member() for url in URLS}
        self.now, self.served, self.background = 1000.0, [], []
        self._connecting, self._timer = [], (inf, None)
        policy = policy_of(policy)
        self.balancer = policy.build(Random(0), options)
        self.channel = Channel(self.balancer, self, lambda: self.now, cluster_id=cluster_id)
        self.caller = Caller(
            self.channel,
            policy.table,
            policy.retry_rule(Backoff(Random(0))),
            CallOptions(5.0),
            interceptors=interceptors,
            first_attempt_share=policy.first_attempt_share,
            clock=lambda: self.now,
        )
        self.use(*self.members)

    # For tests

    def use(self, *urls, is_deliberate=True):
        self.channel.set_endpoints(map(Endpoint, urls), is_deliberate=is_deliberate)
        self.wait(0)

    def restart(self, url, member):
        """Break the connection to an endpoint, where another member may come back."""
        self.members[url] = member
        self.channel.subchannel_changed(self.channel.subchannel(url), ConnectivityState.CLOSED, "")
        self.wait(3)

    def wait(self, seconds):
        until = self.now + seconds
        self._connect()
        while self._timer[0] <= until:
            (moment, wake), self._timer = self._timer, (inf, None)
            self.now = max(self.now, moment)
            wake()
            self._connect()
        self.now = max(self.now, until)

    def run(self, operation, *arguments, **keywords):
        return self._play(operation(self.caller, *arguments, **keywords), self.served)

    @property
    def ready(self):
        views = self.channel.view().values()
        return [each.url for each in views if each.state is ConnectivityState.READY]

    # The runtime interface

    def open(self, subchannel, changed):
        subchannel.handle = object()
        self._connecting.append(subchannel)

    def close(self, subchannel):
        subchannel.handle = None

    def wake_at(self, moment, wake):
        self._timer = moment, wake

    def spawn(self, flow, then):
        now = self.now
        result = self._play(flow, self.background)
        self.now = now  # it ran concurrently
        then(result)

    def _connect(self):
        while due := [each for each in self._connecting if self.members[each.url].accepts]:
            self._connecting.remove(subchannel := due[0])
            is_up = self.members[subchannel.url].is_up
            state = ConnectivityState.READY if is_up else ConnectivityState.FAILING
            self.channel.subchannel_changed(subchannel, state, "" if is_up else "refused")

    def _play(self, flow, log):
        try:
            step = next(flow)
            while True:
                try:
                    outcome = self._do(step, log)
                except AttemptFailed as failed:
                    step = flow.throw(failed)
                else:
                    step = flow.send(outcome)
        except StopIteration as stop:
            return stop.value

    def _do(self, step, log):
        if not isinstance(step, Send):
            return self.wait(step.seconds if isinstance(step, Sleep) else min(step.seconds, 0.05))
        url = step.subchannel.url
        member, seconds = self.members[url], self.members[url].seconds
        log.append((url, step.request))
        if step.hedge is not None and seconds > step.hedge.delay:
            self.now += step.hedge.delay
            aborted = []
            step.hedge.start(lambda: aborted.append(True))
            if aborted:
                raise AttemptFailed(Code.CANCELLED, "aborted")
        self.now += min(seconds, step.timeout_seconds)
        if seconds > step.timeout_seconds:
            raise AttemptFailed(Code.DEADLINE_EXCEEDED, DEADLINE_TEXT)
        return self._respond(url, member, step)

    def _respond(self, url, member, step):
        rpc, request, response = step.rpc, step.request, step.rpc.reply()
        is_local_read = rpc is rpcs.KV_RANGE and request.serializable
        if member.is_learner and not is_local_read and rpc is not rpcs.MAINTENANCE_STATUS:
            raise rejection(errors.NOT_SUPPORTED_FOR_LEARNER)
        if rpc in (rpcs.KV_RANGE, rpcs.KV_PUT) and not is_local_read and not member.has_quorum:
            raise rejection(errors.NO_LEADER)
        if rpc is rpcs.KV_RANGE and request.revision > member.revision:
            raise rejection(errors.FUTURE_REVISION)
        member.revision += rpc is rpcs.KV_PUT
        if hasattr(response, "header"):
            header = response.header
            header.cluster_id, header.revision = member.cluster_id, member.revision
            header.member_id = 1 + list(self.members).index(url)
        return response
