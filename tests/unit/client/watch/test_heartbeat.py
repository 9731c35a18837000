"""The heartbeats of a watch stream, and its decision to reopen. No I/O."""

from math import inf

import pytest

from etcd_pinwheel.client.streams.stream import Doubt, ReportLatency, StreamView
from etcd_pinwheel.client.watch.heartbeat import BUSY_SECONDS, JITTER, PING, RESPONSE_SECONDS
from etcd_pinwheel.client.watch.progress import REFRESH_SECONDS
from tests.support.client.watch_script import MEMBER_ID, WatchScript

INTERVAL = 2.0
SECONDS_TO_DOUBT = INTERVAL * (1 + JITTER) + RESPONSE_SECONDS
OTHER_MEMBER = MEMBER_ID + 1


class ChannelScript(WatchScript):
    """A script that also plays the channel, whose checks pass once ``responder`` is set."""

    def __init__(self):
        super().__init__()
        self.machine.view = StreamView(INTERVAL)
        self.doubts, self.latencies = 0, []
        self.responder, self._passed_at = None, -inf

    def do(self, actions):
        self.latencies += [each.seconds for each in actions if isinstance(each, ReportLatency)]
        if Doubt() in actions:
            self.doubts += 1
            if self.responder is not None:
                self._passed_at = self.now
        super().do(actions)

    def wake(self):
        self.set_view(seconds_since_pass=self.alarm - self._passed_at, member_id=self.responder)
        super().wake()

    def set_view(self, **fields):
        self.machine.view = self.machine.view._replace(**fields)

    def stay_silent(self, seconds):
        """Deliver no response until a new stream opens or the time is over. Return the duration."""
        started, streams = self.now, self.streams
        while self.streams == streams and self.alarm <= started + seconds:
            self.wake()
        return self.now - started


@pytest.fixture
def script():
    return ChannelScript()


@pytest.mark.parametrize("version", ["3.4.0", "3.7.0", ""])
def test_a_member_that_responds_gets_one_progress_request_per_interval(script, version):
    script.member.version = version
    watcher = script.watch()
    script.pass_time(2 * INTERVAL)
    script.member.requests.clear()
    script.latencies.clear()
    script.pass_time(60)
    assert PING not in script.member.requests
    assert 60 / INTERVAL * 0.85 < len(script.latencies) <= len(script.sent("progress")) <= 31
    assert (script.doubts, script.taken(watcher)) == (0, [])


def test_a_slow_cluster_gets_fewer_heartbeats(script):
    script.set_view(slow_seconds=INTERVAL)
    script.watch()
    script.pass_time(60)
    assert len(script.sent("progress")) <= 60 / (2 * INTERVAL)


def test_a_ping_replaces_an_ignored_progress_request(script):
    script.watch(start_revision=100)
    script.pass_time(20)
    assert PING in script.member.requests
    assert (script.doubts, max(script.latencies)) == (0, 0)
    assert len(script.sent("progress")) <= 1 + 20 / REFRESH_SECONDS[0]


def test_grpc_proxy_gets_only_pings(script):
    script.member.uses_requested_ids = False
    script.watch()
    script.pass_time(9)
    assert PING in script.member.requests
    assert (script.sent("progress"), script.doubts) == ([], 0)


def test_the_rejection_of_a_ping_does_not_end_a_new_watch(script):
    script.watch(start_revision=100)
    script.pass_time(2 * INTERVAL)
    script.member.requests.clear()
    while PING not in script.member.requests:
        script.wake()
    watcher = script.watch(b"new")
    script.write(b"new")
    assert (watcher.error, script.taken(watcher)) == (None, [2])


def test_silence_causes_doubt_and_one_ping_but_no_new_stream(script):
    script.watch()
    script.pass_time(2 * INTERVAL)
    script.stay_silent(SECONDS_TO_DOUBT)
    assert script.doubts
    script.add(b"new")
    script.stay_silent(120)
    assert (script.streams, script.member.requests.count(PING)) == (1, 1)


@pytest.mark.parametrize(
    ("responder", "has_proxy", "seconds"),
    [
        (MEMBER_ID, False, BUSY_SECONDS),
        (MEMBER_ID, True, 0),
        (OTHER_MEMBER, False, 0),
        (0, False, 0),
    ],
)
def test_only_the_streams_own_member_excuses_its_silence(script, responder, has_proxy, seconds):
    script.responder = responder
    script.set_view(has_proxy=has_proxy)
    watcher = script.watch()
    script.member.write(b"k")
    assert seconds < script.stay_silent(60) < seconds + SECONDS_TO_DOUBT + RESPONSE_SECONDS
    script.settle()
    assert script.taken(watcher) == [2]


def test_a_busy_stream_that_is_no_longer_needed_leaves_no_timer(script):
    script.responder = MEMBER_ID
    first = script.watch()
    script.pass_time(2 * INTERVAL)
    script.stay_silent(SECONDS_TO_DOUBT)
    for watcher in (first, script.add(b"waits for the ping")):
        script.do(script.machine.remove(watcher, script.now))
    for _ in range(10):
        if script.alarm is not None:
            script.wake()
    assert script.alarm is None


@pytest.mark.parametrize("version", ["3.4.0", "3.7.0"])
@pytest.mark.parametrize("is_proxy", [False, True], ids=["member", "grpc_proxy"])
def test_a_quiet_watch_leaves_each_hung_member_as_fast_as_the_first(script, version, is_proxy):
    script.member.version, script.member.uses_requested_ids = version, not is_proxy
    script.responder = OTHER_MEMBER
    script.watch()
    script.watch(b"busy")
    for _ in range(5):
        script.write(b"busy", times=2)
        script.pass_time(INTERVAL * (1 + JITTER))
        assert script.stay_silent(60) < SECONDS_TO_DOUBT + RESPONSE_SECONDS
        script.settle()


@pytest.mark.parametrize(("responder", "streams"), [(MEMBER_ID, 1), (OTHER_MEMBER, 2)])
def test_a_revision_that_no_member_has_reopens_the_stream_at_most_once(script, responder, streams):
    script.responder = responder
    script.watch()
    script.set_view(revision=50)
    script.pass_time(60)
    assert (script.doubts, script.streams) == (1, streams)
