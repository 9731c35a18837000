"""Property 4: a client adds little to its application's load, and next to nothing in a silence.

In every interval of a run, the requests, connections and logins of a host stay within a
:class:`Bound`. The counts come from its sockets and HTTP/2 streams, so they include every source of
work. They leave out what costs a member next to nothing. A connection does not count if it is never
established, or the peer closes it without a byte. A login that is rejected before its password is
hashed counts as a plain request. So does one whose wrong password ends the call, which only the
application repeats.

A silence is a time in which a host gets no response, not even an error, and no peer closes any of
its connections. The bounds for a silence follow from client/liveness/budget.py and
client/channel/spare.py. A prompt response makes most work free, so the other bounds only reflect
the backoffs.

The historical policies keep their own retries and reconnects, so only their logins are bounded.
"""

from bisect import bisect_left, bisect_right
from contextlib import contextmanager
from math import inf
from typing import NamedTuple
from unittest import mock

from etcd_pinwheel.base import environment
from etcd_pinwheel.client.auth.session import Session
from etcd_pinwheel.client.core.core import ClientCore
from etcd_pinwheel.client.interceptors import Code, caller
from etcd_pinwheel.http2.client import ClientSide
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE
from etcd_pinwheel.server_stub.simulation.sockets import StreamSocket

from .limits import CLOSE_SECONDS, SLACK_SECONDS
from .record import Violation

REQUESTS, CONNECTIONS, LOGINS = "requests", "connections", "logins"
CALLS, RESPONSES, DISCONNECTS = "calls", "responses", "disconnects"
OPENED, CLOSED = "opened", "closed"
_HASHED = (Code.DEADLINE_EXCEEDED, Code.CANCELLED, Code.INVALID_ARGUMENT)
"""The errors of a login whose password a member may have hashed."""


class Bound(NamedTuple):
    """The most work of one kind in an interval, which is the sum of three allowances."""

    kind: str
    burst: float
    """The allowance for each client that is open in the interval."""
    per_second: float
    per_call: float = 0
    """The allowance for each of the application's calls that may be in progress."""
    in_silence: bool = False


BOUNDS = (
    # The savings are at most 20 RPCs. The rest are trials, heartbeats and the failover of leases.
    Bound(REQUESTS, 30, 1, per_call=1, in_silence=True),
    # Seven trials in the first minute, and each of five endpoints is dialed every 20 s
    Bound(CONNECTIONS, 12, 0.3, in_silence=True),
    # A login is repeated only if it is stuck, or after its deadline
    Bound(LOGINS, 4, 0.1, in_silence=True),
    Bound(REQUESTS, 100, 5, per_call=3),
    # One endpoint at its fastest reconnect backoff, or several at their slowest
    Bound(CONNECTIONS, 30, 4),
    # A rotation tries the password once per second
    Bound(LOGINS, 12, 0.5),
)
GRPC_BALANCER_FACTOR = 6
"""The factor for requests through a gRPC balancer, where each check takes up to five tries, and
calls are retried as long as they get error pages."""
CALL_SECONDS = 8.0
"""The time after its first attempt for which a call counts as in progress."""


def check(record):
    for app in record.plan.apps:
        for bound in bounds_of(record.plan):
            share, count, start, end = peak(record.traffic, app.name, bound)
            if share > 1:
                span = f"{end - start:.1f} s{' of silence' if bound.in_silence else ''}"
                text = f"{count} {bound.kind} in {span}, with {count / share:.1f} allowed"
                yield Violation(f"load.{bound.kind}", app, start, text)


def bounds_of(plan):
    # Two clusters behind one proxy reject each other's tokens. The client cannot tell that from a
    # script that edits roles, which needs a new JWT for every call.
    is_split = plan.has_grpc_balancer and any(each.variant == "stray" for each in plan.faults)
    for bound in BOUNDS:
        if bound.kind == LOGINS and is_split and not bound.in_silence:
            continue
        if bound.kind == REQUESTS and plan.has_grpc_balancer:
            allowances = (GRPC_BALANCER_FACTOR * each for each in bound[1:4])
            bound = Bound(bound.kind, *allowances, bound.in_silence)
        if bound.kind == LOGINS or plan.policy == "health_aware":
            yield bound


def peak(traffic, host, bound):
    """Find the interval in which a host comes closest to a bound, or exceeds it the most.

    Returns:
        The share of the allowance that the host used, the count, the start and the end.
    """
    times, calls, opened, closed, responses, disconnects = (
        traffic.get((host, kind), [])
        for kind in (bound.kind, CALLS, OPENED, CLOSED, RESPONSES, DISCONNECTS)
    )
    signs_of_life = sorted(responses + disconnects) if bound.in_silence else []

    def allowance(seconds, clients, calls):
        return bound.per_second * seconds + bound.burst * clients + bound.per_call * calls

    # An interval's allowance is what has accrued by its end, less what had expired at its start.
    # So the worst start is the same for all later ends.
    worst, silence = (0.0, 0, 0.0, 0.0), None
    first, first_expired = 0, -inf
    for index, now in enumerate(times):
        gone = bisect_left(closed, now - CLOSE_SECONDS - SLACK_SECONDS)
        expired = allowance(now, gone, bisect_left(calls, now - CALL_SECONDS))
        previous, silence = silence, bisect_right(signs_of_life, now)
        if silence != previous or expired - index > first_expired - first:
            first, first_expired = index, expired
        accrued = allowance(now, bisect_right(opened, now), bisect_right(calls, now))
        count = index - first + 1
        worst = max(worst, (count / max(accrued - first_expired, 0.1), count, times[first], now))
    return worst


@contextmanager
def recording(world):
    """Note the calls of each host's application, and what its clients send and receive."""
    logins, requests, fatal = [], {}, []
    connections, established, served = {}, set(), set()

    def note(kind, process=None):
        world.record.traffic[(process or environment.current()).name, kind].append(world.now)

    def on_attempt(call):
        key = call.started, id(call.request)  # a raced attempt has a copy of the call
        if not (key in requests or call.is_internal or call.rpc is AUTH_AUTHENTICATE):
            requests[key] = call.request  # keeps the ID unique
            note(CALLS)

    def on_close(core, _):
        if core.shared.closing is None:
            note(CLOSED)

    def on_request(_, stream):
        if (name := environment.current().name) in world.hosts:
            note(REQUESTS)
            if AUTH_AUTHENTICATE.path.encode() in stream._block:
                logins.append((name, world.now, stream))

    def on_wrong_password(session, *_):
        if not (session._can_rotate and session._has_logged_in):
            name = environment.current().name
            fatal.extend([stream for host, _, stream in logins if host == name][-1:])

    def on_syn(socket, remote):
        if remote in socket._tcp.listeners and not socket.error:
            connections[socket] = world.now

    def on_disconnect(socket):
        if not socket.error:
            note(DISCONNECTS, socket.process)
            if socket not in served:
                connections.pop(socket, None)

    with (
        tapping(caller, "send", on_attempt),
        tapping(ClientCore, "close", on_close),
        tapping(Session, "reject_password", on_wrong_password),
        tapping(ClientSide, "_open", on_request),
        tapping(ClientSide, "_pass_on", lambda *_: note(RESPONSES)),
        tapping(ClientSide, "_stream", lambda *_, **__: note(RESPONSES)),
        tapping(StreamSocket, "_on_syn", on_syn),
        tapping(StreamSocket, "_on_data", lambda socket, _: served.add(socket)),
        tapping(StreamSocket, "send", lambda socket, _: established.add(socket)),
        tapping(StreamSocket, "_on_eof", on_disconnect),
        tapping(StreamSocket, "on_reset", on_disconnect),
    ):
        yield
    for socket, seconds in connections.items():
        if socket in established:
            world.record.traffic[socket.process.name, CONNECTIONS].append(seconds)
    for name, seconds, stream in logins:
        if stream not in fatal and (stream.failed is None or stream.failed.code in _HASHED):
            world.record.traffic[name, LOGINS].append(seconds)


def tapping(owner, name, tap):
    original = getattr(owner, name)

    def tapped(*args, **kwargs):
        tap(*args, **kwargs)
        return original(*args, **kwargs)

    return mock.patch.object(owner, name, tapped)
