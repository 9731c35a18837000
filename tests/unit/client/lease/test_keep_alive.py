"""The rules of the keep-alive machine, with events from the test. No I/O, no clock."""

from collections.abc import Sequence
from random import Random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.client.errors import ClientClosed, PermissionDenied
from etcd_pinwheel.client.lease.keep_alive import KeepAliveMachine
from etcd_pinwheel.client.lease.renewal import LossReason, Renewal
from etcd_pinwheel.client.streams.stream import (
    SUSPECT_RESTORE,
    CancelStream,
    Doubt,
    Notify,
    OpenStream,
    Phase,
    PromoteStream,
    SendMessage,
    SetTimer,
)
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import LeaseKeepAliveResponse, ResponseHeader


class Script:
    """A fake pump that tracks the time and records the machine's actions."""

    def __init__(self) -> None:
        self.machine = KeepAliveMachine(Random(1))
        self.now = 100.0
        self.sent: list[tuple[float, int]] = []
        self.alarm: float | None = None
        self.seen: list[Any] = []

    def do(self, actions: Sequence[Any]) -> list[Any]:
        for action in actions:
            match action:
                case SendMessage(message):
                    self.sent.append((self.now, message.ID))
                case SetTimer(time):
                    self.alarm = time
                case _:
                    pass
        self.seen += actions
        return list(actions)

    def keep(self, lease_id: int, ttl_seconds: int) -> Renewal:
        renewal = Renewal.granted(lease_id, ttl_seconds, self.now)
        self.add(renewal)
        return renewal

    def add(self, renewal: Renewal) -> None:
        if OpenStream() in self.do(self.machine.add(renewal, self.now)):
            self.do(self.machine.opened(self.now))

    def respond(self, lease_id: int, ttl_seconds: int, revision: int = 1) -> None:
        header = ResponseHeader(revision=revision)
        message = LeaseKeepAliveResponse(header=header, ID=lease_id, TTL=ttl_seconds)
        self.do(self.machine.received(message, self.now))

    def until(self, end: float, *, opens: bool = True) -> None:
        """Advance the time, timer by timer. Streams open immediately or fail."""
        while self.alarm is not None and self.alarm <= end:
            assert self.alarm >= self.now, "a timer in the past is a busy loop"
            self.now, self.alarm = self.alarm, None
            if OpenStream() in self.do(self.machine.on_timer(self.now)):
                if opens:
                    self.do(self.machine.opened(self.now))
                else:
                    self.do(self.machine.on_stream_end(ConnectionError("refused"), self.now))
        self.now = end


@pytest.fixture
def script() -> Script:
    return Script()


def test_a_lease_is_renewed_after_a_third_of_its_time(script: Script) -> None:
    """#1353, #2409: an open lease is renewed automatically."""
    renewal = script.keep(1, 9)
    script.respond(1, 9)
    script.sent.clear()
    script.until(103.0)
    assert script.sent == [(103.0, 1)]
    script.now = 103.5
    script.respond(1, 9)
    assert renewal.deadline == 112.0, "counted from the request, not from the response"
    script.until(106.0)
    assert script.sent == [(103.0, 1), (106.0, 1)]
    assert renewal.loss is None


def test_a_late_response_does_not_revive_a_revoked_lease(script):
    renewal = script.keep(1, 9)
    script.do(script.machine.revoked([renewal], script.now))
    assert renewal.loss is LossReason.EXPIRED
    assert Notify(renewal) not in script.seen
    script.respond(1, 9)
    script.until(script.now)
    assert script.seen.count(Notify(renewal)) == 1
    assert (renewal.loss, script.machine.renewals_of(1)) == (LossReason.EXPIRED, ())


def test_a_revocation_spares_a_later_lease_with_the_same_id(script):
    old = script.keep(1, 9)
    revoking = script.machine.renewals_of(1)
    script.do(script.machine.remove(old, LossReason.CLOSED, script.now))
    new = script.keep(1, 9)
    script.do(script.machine.revoked(revoking, script.now))
    script.until(script.now)
    assert (old.loss, new.loss) == (LossReason.CLOSED, None)


def test_all_leases_share_one_stream(script: Script) -> None:
    """aetcd#33: a stream for every refresh."""
    for lease_id in range(1, 101):
        script.keep(lease_id, 10)
        script.respond(lease_id, 10)
    assert script.seen.count(OpenStream()) == 1
    script.sent.clear()
    script.until(104.0)
    for _, lease_id in script.sent:  # grows with each response
        script.respond(lease_id, 10)
    assert sorted(lease_id for _, lease_id in script.sent) == list(range(1, 101))
    assert OpenStream(1) not in script.seen


def test_a_lease_is_lost_when_the_server_does_not_know_it(script: Script) -> None:
    renewal, other = script.keep(1, 10), script.keep(2, 10)
    script.seen.clear()
    script.respond(1, 0)
    assert renewal.loss is LossReason.EXPIRED
    assert Notify(renewal) in script.seen
    assert other.loss is None


def race(script: Script) -> Renewal:
    """Leave a renewal from 104 s unanswered until the first rival is open, at 106.1 s."""
    renewal = script.keep(1, 12)
    script.respond(1, 12)
    script.until(105.9)
    script.seen.clear()
    script.until(106.1)
    assert OpenStream(1, is_rival=True) in script.seen
    assert Doubt(seconds_left=6.0) in script.seen
    script.do(script.machine.extra_opened(1, script.now))
    return renewal


def test_a_rival_replaces_a_silent_stream_in_time(script: Script) -> None:
    """microsoft/etcd3#110: a half-open connection was detected only after the lease was lost."""
    renewal = race(script)
    response = LeaseKeepAliveResponse(ID=1, TTL=12)
    assert PromoteStream(1) in script.machine.extra_received(1, response, script.now)
    assert renewal.deadline == pytest.approx(106.1 + 12)


def test_a_slow_stream_can_still_renew_while_it_is_raced(script: Script) -> None:
    renewal = race(script)
    script.until(111.9)
    assert CancelStream(unanswered=True) not in script.seen
    script.respond(1, 12)
    assert renewal.deadline == 104 + 12
    rivals = {each.number for each in script.seen if isinstance(each, OpenStream)}
    assert {each.number for each in script.seen if isinstance(each, CancelStream)} == rivals


def test_a_lease_is_lost_exactly_at_its_deadline(script: Script) -> None:
    """microsoft/etcd3#57: a lease is lost when its last acknowledged renewal expires."""
    renewal = script.keep(1, 12)
    script.respond(1, 12)
    script.until(104.0)
    script.now = 105.0
    script.respond(1, 12)
    script.do(script.machine.on_stream_end(ConnectionError("reset"), script.now))
    script.until(115.99, opens=False)
    assert renewal.loss is None
    script.until(116.0, opens=False)
    assert renewal.loss is LossReason.UNANSWERED
    assert isinstance(renewal.cause, ConnectionError)
    assert script.machine.phase is Phase.IDLE
    assert script.alarm is None


def test_the_first_deadline_counts_from_the_request(script: Script) -> None:
    renewal = Renewal.granted(1, 10, 97.0)
    script.do(script.machine.add(renewal, script.now))
    assert renewal.deadline == 107.0


def test_a_response_belongs_to_the_oldest_request(script: Script) -> None:
    """With two requests and one response, the deadline counts from the first request."""
    renewal = script.keep(1, 10)
    script.now = 101.0
    script.add(Renewal(1, None, once=True))
    assert len(script.sent) == 2
    script.now = 101.2
    script.respond(1, 10)
    assert renewal.deadline == 110.0
    script.respond(1, 10)
    assert renewal.deadline == 111.0


def test_requests_on_a_lost_stream_do_not_count_on_the_next(script: Script) -> None:
    renewal = script.keep(1, 10)
    script.do(script.machine.on_stream_end(None, script.now))
    script.until(101.0)
    renewed_at = script.sent[-1][0]
    script.respond(1, 10)
    assert renewal.deadline == pytest.approx(renewed_at + 10)
    script.respond(1, 10)
    assert renewal.deadline == pytest.approx(renewed_at + 10), "there was no second request"


def test_a_single_renewal_uses_the_shared_stream(script: Script) -> None:
    """aetcd#33, #560: refresh opened a stream per call, and half-closed it."""
    for _ in range(3):
        once = Renewal(5, None, once=True)
        script.add(once)
        script.respond(5, 30)
        assert once.renewed_ttl_seconds == 30
        assert once.loss is None
    assert script.seen.count(OpenStream()) == 1
    gone = Renewal(6, None, once=True)
    script.add(gone)
    script.respond(6, 0)
    assert gone.loss is LossReason.EXPIRED


def test_an_acknowledged_single_renewal_is_complete(script: Script) -> None:
    """No response timeout and no further renewal is scheduled."""
    kept = script.keep(1, 9)
    script.respond(1, 9)
    script.add(Renewal(5, None, once=True))
    script.respond(5, 5)
    script.sent.clear()
    script.until(102.9)
    assert script.sent == []
    script.until(103.0)
    assert script.sent == [(103.0, 1)]
    assert kept.loss is None


def test_a_renewal_counts_as_sent_after_its_stream_broke(script: Script) -> None:
    """The server may have renewed the lease, so the error must not be NotSent."""
    once = Renewal(5, None, once=True)
    script.do(script.machine.add(once, script.now))
    assert once.attempts == 0
    script.do(script.machine.opened(script.now))
    script.do(script.machine.on_stream_end(ConnectionError("reset"), script.now))
    assert script.machine.phase is Phase.WAITING
    assert once.attempts == 1
    script.until(101.0)
    assert once.attempts == 2


DENIED = PermissionDenied("...", code=Code.PERMISSION_DENIED)


def deny(script: Script, *denied: int, seconds: float) -> None:
    """Pass time, while the server ends each stream at the renewal of one of these leases."""
    end = script.now + seconds
    while script.alarm is not None and script.alarm <= end:
        script.now, script.alarm = script.alarm, None
        if OpenStream() in script.do(script.machine.on_timer(script.now)):
            script.do(script.machine.opened(script.now))
        for _, lease_id in script.sent:
            if lease_id in denied:
                script.do(script.machine.on_stream_end(DENIED, script.now))
                break
            script.respond(lease_id, 9)
        script.sent.clear()
    script.now = end


def test_only_the_lease_with_a_denied_renewal_is_lost(script: Script) -> None:
    """etcd responds in order, and ends the stream at the first denied renewal."""
    renewals = [script.keep(lease_id, 9) for lease_id in (1, 2, 3)]
    for lease_id in (1, 2, 3):
        script.respond(lease_id, 9)
    script.sent.clear()
    deny(script, 2, seconds=60.0)
    assert [renewal.loss for renewal in renewals] == [None, LossReason.DENIED, None]
    assert renewals[1].cause is DENIED


def test_many_denied_leases_do_not_end_others(script: Script) -> None:
    """Each ends a stream, and the ones after it wait for the next stream."""
    renewals = [script.keep(lease_id, 9) for lease_id in range(100)]
    for lease_id in range(100):
        script.respond(lease_id, 9)
    script.sent.clear()
    deny(script, *range(50), seconds=30.0)
    assert {renewal.loss for renewal in renewals[:50]} == {LossReason.DENIED}
    assert {renewal.loss for renewal in renewals[50:]} == {None}


def test_a_permission_restored_in_time_saves_the_lease(script: Script) -> None:
    renewal = script.keep(2, 9)
    script.respond(2, 9)
    script.sent.clear()
    deny(script, 2, seconds=7.0)
    assert renewal.loss is None
    script.until(script.now + 1.5)
    assert script.sent, "it is renewed again"
    script.respond(2, 9)
    script.until(script.now + 3)
    script.respond(2, 9)
    script.do(script.machine.on_stream_end(ConnectionError("reset"), script.now))
    script.until(script.now + 10, opens=False)
    assert renewal.loss is LossReason.UNANSWERED, "the old denial is forgotten"


def test_reopening_renews_everything_at_once(script: Script) -> None:
    for lease_id in (1, 2, 3):
        script.keep(lease_id, 10)
        script.respond(lease_id, 10)
    script.sent.clear()
    script.do(script.machine.on_stream_end(ConnectionError("reset"), script.now))
    script.until(100.5)
    assert [lease_id for _, lease_id in script.sent] == [1, 2, 3]


def test_the_first_response_after_a_reconnection_is_reported(script: Script) -> None:
    script.keep(1, 9)
    script.respond(1, 9)
    script.seen.clear()
    script.do(script.machine.on_stream_end(None, script.now))
    script.until(101.0)
    assert SUSPECT_RESTORE not in script.seen
    script.respond(1, 9)
    assert script.seen.count(SUSPECT_RESTORE) == 1
    script.until(104.0)
    script.respond(1, 9)
    assert script.seen.count(SUSPECT_RESTORE) == 1


def test_a_revision_that_goes_backward_is_reported_once(script: Script) -> None:
    script.keep(1, 9)
    script.keep(2, 9)
    script.respond(1, 9, revision=50)
    script.until(103.0)
    script.respond(1, 9, revision=50)
    script.respond(2, 9, revision=50)
    script.seen.clear()
    script.until(106.0)
    script.respond(1, 9, revision=40)
    script.respond(2, 9, revision=41)
    assert script.seen.count(SUSPECT_RESTORE) == 1


def test_removed_and_closed_leases_have_their_reason(script: Script) -> None:
    revoked, kept = script.keep(1, 10), script.keep(2, 10)
    script.do(script.machine.remove(revoked, LossReason.REVOKED, script.now))
    assert revoked.loss is LossReason.REVOKED
    script.do(script.machine.close(ClientClosed("closed")))
    assert kept.loss is LossReason.CLOSED
    assert script.alarm is None


def test_deadlines_are_checked_every_second(script: Script) -> None:
    """Timers stop during system sleep, so a timer set for the deadline would fire late."""
    renewal = script.keep(1, 3600)
    script.respond(1, 3600)
    script.until(110.0)
    assert script.alarm is not None
    assert script.alarm <= script.now + 1.0
    script.now += 4000  # the computer sleeps
    script.do(script.machine.on_timer(script.now))
    assert renewal.loss is LossReason.UNANSWERED


def test_an_idle_stream_is_canceled_after_a_while(script: Script) -> None:
    renewal = script.keep(1, 10)
    script.do(script.machine.remove(renewal, LossReason.REVOKED, script.now))
    script.seen.clear()
    script.until(129.9)
    assert CancelStream() not in script.seen
    script.until(130.0)
    assert CancelStream() in script.seen
    script.sent.clear()
    script.add(Renewal(2, None, once=True))
    script.until(131.0)
    assert script.sent == [(130.0, 2)], "the next stream starts without the old one's requests"


def test_a_response_that_waited_while_the_process_stalled_saves_its_stream(script: Script) -> None:
    script.keep(1, 12)
    script.now += 3
    script.do(script.machine.on_timer(script.now))
    script.respond(1, 12)
    script.until(104.0)
    assert CancelStream(unanswered=True) not in script.seen


def test_a_response_about_an_earlier_lease_with_the_same_id_is_ignored(script: Script) -> None:
    script.do(script.machine.remove(script.keep(1, 10), LossReason.REVOKED, script.now))
    script.now += 0.1
    renewal = script.keep(1, 10)
    script.respond(1, 0)
    assert renewal.loss is None


@given(
    seed=st.integers(0, 2**32),
    ttl_seconds=st.integers(2, 30),
    delays=st.lists(st.floats(0, 3), min_size=1, max_size=20),
    cuts=st.lists(st.booleans(), min_size=1, max_size=20),
)
def test_a_lease_is_lost_locally_before_it_expires_on_the_server(
    seed: int, ttl_seconds: int, delays: list[float], cuts: list[bool]
) -> None:
    """For any delays and broken streams, the deadline is never later than the server's."""
    random, script = Random(seed), Script()
    server_expiry = script.now + random.uniform(0, 0.5) + ttl_seconds
    renewal = script.keep(1, ttl_seconds)
    for step in range(60):
        delay, cut = delays[step % len(delays)], cuts[step % len(cuts)]
        requests = len(script.sent)
        script.until(script.now + delay)
        assert renewal.loss is not None or renewal.deadline <= server_expiry
        if renewal.loss is not None:
            break
        if len(script.sent) > requests and not cut:
            arrival = random.uniform(script.sent[-1][0], script.now)
            if arrival <= server_expiry:
                server_expiry = max(server_expiry, arrival + ttl_seconds)
                script.respond(1, ttl_seconds)
    else:
        return
    assert renewal.deadline <= server_expiry


def test_a_stream_that_is_unwanted_when_it_opens_ends_at_once():
    """It would never get a response, so the balancer would take its member for silent."""
    machine, renewal = KeepAliveMachine(Random(1)), Renewal.granted(1, 10, 0.0)
    assert OpenStream() in machine.add(renewal, 0.0)
    machine.remove(renewal, LossReason.EXPIRED, 0.0)
    assert CancelStream() in machine.opened(0.0)
