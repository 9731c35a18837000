"""A client whose members, clock and background work the test controls."""

from dataclasses import dataclass
from math import inf

from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.error_handler.request_kinds import is_serializable
from etcd_pinwheel.client.runtime.flow import DEADLINE_TEXT, AttemptFailed, Send, Sleep
from etcd_pinwheel.client.runtime.in_flight import InFlight
from etcd_pinwheel.protos import errors, rpcs
from etcd_pinwheel.protos.errors import Code
from tests.support.client.harness import ClientHarness, StubRuntime, run_flow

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
    member_id: int = 0
    """By default, each endpoint leads to another member."""
    listed: tuple = ()
    """The client URLs in its member list."""


def rejection(row):
    return AttemptFailed(row.code, row.text)


class FakeMembersHarness(ClientHarness, StubRuntime):
    """A client and its runtime. ``served`` lists the application's requests as (URL, request)."""

    def __init__(
        self, members=None, *, policy="health_aware", cluster_id=None, interceptors=(), **options
    ):
        self.members = members or {url: Member() for url in URLS}
        self.served, self.background, self._connecting = [], [], []
        self.is_electing = False
        """Whether checks stay in flight, as linearizable reads do during an election."""
        StubRuntime.__init__(self)
        settings = {"cluster_id": cluster_id, "interceptors": interceptors}
        super().__init__(
            policy, *self.members, ready=(), runtime=self, balancer_options=options, **settings
        )
        self.wait(0)

    # For tests

    def use(self, *urls, is_deliberate=True):
        self.channel.set_endpoints(map(Endpoint, urls), is_deliberate=is_deliberate)
        self.wait(0)

    def restart(self, url, member):
        """Break the connection to an endpoint, where another member may come back."""
        self.members[url] = member
        self.say(url, ConnectivityState.CLOSED)
        self.wait(3)

    def wait(self, seconds):
        until = self.now + seconds
        self._connect()
        while self.wake_time <= until:
            self.now = max(self.now, self.wake_time)
            self.fire_timer()
            self._connect()
        self.now = max(self.now, until)

    def run(self, operation, *arguments, **keywords):
        return self._play(operation(self.call, *arguments, **keywords), self.served)

    @property
    def ready(self):
        views = self.channel.view().values()
        return [each.url for each in views if each.state is ConnectivityState.READY]

    # The runtime interface

    def open(self, subchannel, changed):
        super().open(subchannel, changed)
        self._connecting.append(subchannel)

    def spawn(self, flow, then):
        if self.is_electing:
            flow.close()
            return
        now = self.now
        result = self._play(flow, self.background)
        self.now = now  # it ran concurrently
        then(result)

    def _connect(self):
        while due := [each for each in self._connecting if self.members[each.url].accepts]:
            self._connecting.remove(subchannel := due[0])
            is_up = self.members[subchannel.url].is_up
            state = ConnectivityState.READY if is_up else ConnectivityState.FAILING
            self.channel.pool.subchannel_changed(subchannel, state, "" if is_up else "refused")

    def _play(self, flow, log):
        return run_flow(flow, lambda step: self._execute(step, log))

    def _execute(self, step, log):
        if requests := getattr(step, "requests", ()):
            return self._await_requests(requests, step.seconds)
        if not isinstance(step, Send):
            return self.wait(step.seconds if isinstance(step, Sleep) else min(step.seconds, 0.05))
        url = step.subchannel.url
        member = self.members[url]
        is_connecting = not member.accepts and step.subchannel in self._connecting
        seconds = inf if is_connecting else member.seconds
        log.append((url, step.request))

        def result():
            if seconds > step.timeout_seconds:
                raise AttemptFailed(Code.DEADLINE_EXCEEDED, DEADLINE_TEXT)
            return self._respond(url, member, step)

        ends_at = self.now + min(seconds, step.timeout_seconds)
        if step.overdue_after is None or ends_at <= self.now + step.overdue_after:
            self.now = ends_at
            return result()
        self.now += step.overdue_after
        request = InFlight(lambda: None)
        request.ends_at, request.result = ends_at, result
        return request

    def _respond(self, url, member, step):
        rpc, request, response = step.rpc, step.request, step.rpc.reply()
        is_local_read = rpc is rpcs.KV_RANGE and request.serializable
        if member.is_learner and not is_local_read and rpc is not rpcs.MAINTENANCE_STATUS:
            raise rejection(errors.NOT_SUPPORTED_FOR_LEARNER)
        if rpc in (rpcs.KV_RANGE, rpcs.KV_PUT) and not is_local_read and not member.has_quorum:
            raise rejection(errors.NO_LEADER)
        if rpc is rpcs.KV_TXN and not is_serializable(request) and not member.has_quorum:
            raise rejection(errors.NO_LEADER)
        if rpc is rpcs.KV_RANGE and request.revision > member.revision:
            raise rejection(errors.FUTURE_REVISION)
        member.revision += rpc is rpcs.KV_PUT
        if rpc is rpcs.MAINTENANCE_STATUS:
            response.isLearner = member.is_learner
        if rpc is rpcs.CLUSTER_MEMBER_LIST:
            for each in member.listed:
                response.members.add(clientURLs=[each])
        if hasattr(response, "header"):
            header = response.header
            header.cluster_id, header.revision = member.cluster_id, member.revision
            header.member_id = member.member_id or 1 + list(self.members).index(url)
        return response
