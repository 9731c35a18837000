"""The check on a watch stream, and the race of its rivals. No I/O."""

import pytest

from etcd_pinwheel.client.errors import ClientClosed
from etcd_pinwheel.client.streams.heartbeat import (
    JITTER,
    MAX_OPEN_RIVALS,
    PING,
    QUICK_RIVALS,
    RESPONSE_SECONDS,
)
from etcd_pinwheel.client.streams.progress import REFRESH_SECONDS
from etcd_pinwheel.client.streams.stream import (
    CancelStream,
    OnExtraStream,
    OpenStream,
    PromoteStream,
    ReadMemberId,
    StreamView,
)
from etcd_pinwheel.protos.etcdserverpb import ResponseHeader, WatchResponse
from tests.support.client.watch_script import MEMBER_ID, WatchScript

INTERVAL = 2.0


class RacingScript(WatchScript):
    """A script that also tracks the rivals, which respond only when the test says so."""

    def __init__(self):
        super().__init__()
        self.machine.view = StreamView(INTERVAL)
        self.rivals, self.tries, self.moves = [], 0, 0
        self.member_reads = 0

    def do(self, actions):
        for action in actions:
            match action:
                case OnExtraStream(number, OpenStream()):
                    self.rivals.append(number)
                    self.tries += 1
                case OnExtraStream(number, CancelStream()):
                    self.rivals.remove(number)
                case ReadMemberId():
                    self.member_reads += 1
                case PromoteStream(number):
                    self.rivals.remove(number)
                    self.moves += 1
                    self.member.open_stream()
        super().do(actions)

    def stay_silent(self, tries):
        """Deliver no response until that many rivals have been opened."""
        while self.tries < tries:
            self.wake()

    def respond_on_rival(self, revision=1, cluster_id=7):
        header = ResponseHeader(cluster_id=cluster_id, revision=revision)
        response = WatchResponse(header=header, watch_id=-1, created=True, canceled=True)
        self.do(self.machine.extra_received(self.rivals[-1], response, self.now))


@pytest.fixture
def script():
    return RacingScript()


@pytest.mark.parametrize("version", ["3.4.0", "3.7.0", ""])
def test_a_member_that_responds_gets_one_progress_request_per_interval(script, version):
    script.member.version = version
    watcher = script.watch()
    script.pass_time(2 * INTERVAL)
    script.member.requests.clear()
    script.pass_time(60)
    assert PING not in script.member.requests
    assert 60 / INTERVAL * 0.85 < len(script.sent("progress")) <= 60 / INTERVAL + 1
    assert (script.tries, script.taken(watcher)) == (0, [])


def test_a_ping_replaces_an_ignored_progress_request(script):
    script.watch(start_revision=100)
    script.pass_time(20)
    assert PING in script.member.requests
    assert (script.tries, script.member_reads) == (0, 1)
    assert len(script.sent("progress")) <= 1 + 20 / REFRESH_SECONDS[0]


@pytest.mark.parametrize(("member_id", "tries"), [(MEMBER_ID, 0), (MEMBER_ID + 1, 1), (0, 1)])
def test_only_the_streams_own_member_excuses_its_silence(script, member_id, tries):
    script.watch()
    while not script.member_reads:
        script.wake()
    script.do(script.machine.member_id_read(member_id, script.now))
    script.wake()
    assert script.tries == tries


def test_a_busy_stream_that_is_no_longer_needed_leaves_no_timer(script):
    first = script.watch()
    script.pass_time(2 * INTERVAL)
    while not script.member_reads:
        script.wake()
    for watcher in (first, script.add(b"waits for the ping")):
        script.do(script.machine.remove(watcher, script.now))
    script.now += 0.1
    script.do(script.machine.member_id_read(MEMBER_ID, script.now))
    for _ in range(10):
        if script.alarm is not None:
            script.wake()
    assert script.alarm is None


def test_the_wait_for_an_ignored_progress_request_is_not_latency(script):
    script.watch(start_revision=100)
    for _ in range(1000):
        script.wake()
        if script.member.responses:
            script.now = min(script.now + 0.06, script.alarm)
            script.settle()
    silent_from = script.now
    script.stay_silent(1)
    assert script.now - silent_from <= INTERVAL * (1 + JITTER) + RESPONSE_SECONDS


def test_grpc_proxy_gets_only_pings(script):
    script.member.uses_requested_ids = False
    script.watch()
    script.pass_time(9)
    assert PING in script.member.requests
    assert (script.sent("progress"), script.tries) == ([], 0)


def test_the_rejection_of_a_ping_does_not_end_a_new_watch(script):
    script.watch(start_revision=100)
    script.pass_time(2 * INTERVAL)
    script.member.requests.clear()
    while PING not in script.member.requests:
        script.wake()
    watcher = script.watch(b"new")
    script.write(b"new")
    assert (watcher.error, script.taken(watcher)) == (None, [2])


def test_the_watches_resume_on_a_rival_that_responds_first(script):
    watcher = script.watch()
    script.member.write(b"k")
    script.stay_silent(2)
    script.respond_on_rival()
    script.wake()
    script.settle()
    assert (script.moves, script.rivals, script.taken(watcher)) == (1, [], [2])


@pytest.mark.parametrize("version", ["3.4.0", "3.7.0"])
@pytest.mark.parametrize("is_proxy", [False, True], ids=["member", "grpc_proxy"])
def test_a_quiet_watch_leaves_each_hung_member_as_fast_as_the_first(script, version, is_proxy):
    script.member.version, script.member.uses_requested_ids = version, not is_proxy
    script.watch()
    script.watch(b"busy")
    for move in range(1, 6):
        script.write(b"busy", times=2)
        script.pass_time(INTERVAL * (1 + JITTER))
        hung_at = script.now
        script.stay_silent(move)
        assert script.now - hung_at <= INTERVAL * (1 + JITTER) + RESPONSE_SECONDS
        script.respond_on_rival(script.member.revision, cluster_id=0 if is_proxy else 7)
        script.wake()
        script.settle()
        assert script.moves == move


def test_the_stream_stays_if_it_responds_just_after_a_rival(script):
    script.watch()
    script.stay_silent(1)
    script.respond_on_rival()
    script.settle()
    script.pass_time(10)
    assert (script.moves, script.rivals) == (0, [])


def test_a_rival_that_fails_after_its_response_is_not_promoted(script):
    script.watch()
    script.stay_silent(1)
    script.respond_on_rival()
    script.do(script.machine.on_extra_stream_end(script.rivals.pop(), OSError(), script.now))
    script.stay_silent(2)
    assert script.moves == 0


def test_rivals_are_limited_and_end_with_the_client(script):
    script.watch()
    started = script.now
    script.stay_silent(QUICK_RIVALS)
    assert script.now - started < INTERVAL + 1 + QUICK_RIVALS
    script.stay_silent(QUICK_RIVALS + 2)
    assert len(script.rivals) == MAX_OPEN_RIVALS
    script.do(script.machine.close(ClientClosed("closed")))
    assert script.rivals == []


@pytest.mark.parametrize(("revision", "moves"), [(49, 0), (50, 1)])
def test_a_lagging_stream_is_left_only_for_a_current_rival(script, revision, moves):
    script.watch()
    script.machine.view = StreamView(INTERVAL, revision=50)
    while not script.rivals:
        script.wake()
        script.settle()
    script.respond_on_rival(revision)
    script.wake()
    assert script.moves == moves


def test_the_search_for_a_revision_that_no_member_has_ends(script):
    script.watch()
    script.machine.view = StreamView(INTERVAL, revision=50)
    script.pass_time(60)
    assert (script.tries, script.rivals) == (QUICK_RIVALS, [])
