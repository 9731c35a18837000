"""Watches on servers that are not etcd: grpc-proxy, and an emulation with kine's rules. No I/O."""

import pytest

from etcd_pinwheel.client.server_profile import Profile
from etcd_pinwheel.client.streams.stream import StreamView
from etcd_pinwheel.client.watch.heartbeat import PING, VALID_PING
from etcd_pinwheel.client.watch.watcher import SETTLE_SECONDS
from etcd_pinwheel.protos.etcdserverpb import ResponseHeader, WatchResponse
from tests.support.client.watch_script import Member, WatchScript

INTERVAL = 2.0


class Kine(Member):
    """The watch service of kine 0.16.2."""

    def __init__(self):
        self.ignores_progress = False
        super().__init__()
        self.first_id = self._next_id = 1

    def handle(self, request):
        if request.HasField("progress_request"):
            self.requests.append(request)
            if not self.ignores_progress:
                self._respond(-1)
        else:
            super().handle(request)

    def announce(self, revision):
        """Send progress up to a revision whose events may still be on their way."""
        for watch_id in self._positions:
            header = ResponseHeader(revision=revision)
            self.responses.append(WatchResponse(header=header, watch_id=watch_id))

    def _create(self, request):
        assert request.watch_id == 0
        assert request.start_revision >= 0, "kine logs a warning"
        watch_id, self._next_id = self._next_id, self._next_id + 1
        self.watches[watch_id] = request
        self._respond(watch_id, created=True)
        if 0 < request.start_revision <= self.compacted:
            self._respond(watch_id, canceled=True, compact_revision=self.compacted)
        else:
            self._positions[watch_id] = request.start_revision or 1
            self._send_events([watch_id])

    def _respond(self, watch_id, **fields):
        header = ResponseHeader(revision=0 if fields.get("created") else self.revision)
        self.responses.append(WatchResponse(header=header, watch_id=watch_id, **fields))


class KineScript(WatchScript):
    def __init__(self):
        super().__init__()
        self.member = Kine()
        self.machine.view = StreamView(INTERVAL)

    def settle(self):
        super().settle()
        while self.revision_reads:
            self.answer_read(self.member.revision)
            super().settle()

    def restart(self):
        self.disconnect()
        self.reconnect()
        self.settle()


@pytest.fixture
def kine():
    return KineScript()


@pytest.mark.parametrize(("hint", "replays"), [(Profile.ETCD, 1), (Profile.EMULATION, 0)])
def test_new_watches_get_only_later_changes(kine, hint, replays):
    kine.machine.view = StreamView(INTERVAL, profile=hint)
    kine.write(times=2)
    watchers = [kine.add() for _ in range(3)]
    kine.settle()
    kine.write()
    assert [kine.taken(each) for each in watchers] == [[4]] * 3
    assert [each.start_revision for each in kine.sent("create")] == [0] * replays + [4] * 3
    assert len(kine.member.watches) == 3


def test_a_failed_read_of_the_start_is_retried(kine):
    kine.machine.view = StreamView(profile=Profile.EMULATION)
    watcher = kine.add()
    kine.revision_reads.pop()
    kine.do(kine.machine.revision_read(None, kine.now))
    kine.pass_time(2)
    assert watcher.start_revision == 2


@pytest.mark.parametrize("seconds", [0, 3 * SETTLE_SECONDS])
def test_progress_that_overtakes_an_event_does_not_drop_it(kine, seconds):
    watcher = kine.watch(progress_notify=True)
    for _ in range(3):
        kine.member.announce(2)
        kine.settle()
        kine.pass_time(seconds)
    kine.do(kine.machine.ask_progress(watcher, kine.now))
    kine.settle()
    kine.write()
    assert kine.taken(watcher) == [-1, 2]


def test_a_watch_does_not_resume_from_recent_progress(kine):
    watcher = kine.watch()
    for _ in range(2):
        kine.member.announce(2)
        kine.settle()
    kine.disconnect()
    kine.member.write(b"k")
    kine.reconnect()
    kine.settle()
    assert (kine.taken(watcher), watcher.error) == ([2], None)


def test_a_quiet_watch_stays_ahead_of_compactions(kine):
    watcher = kine.watch()
    kine.write()
    kine.write(b"other", times=10)
    for _ in range(3):
        kine.member.notify_progress()
        kine.settle()
        kine.pass_time(SETTLE_SECONDS)
    kine.member.compacted = 8
    kine.restart()
    kine.write()
    assert (kine.taken(watcher), watcher.error) == ([2, 13], None)


@pytest.mark.parametrize("ignores_progress", [False, True])
def test_an_emulation_gets_only_valid_pings_and_only_if_needed(kine, ignores_progress):
    kine.member.ignores_progress = ignores_progress
    kine.watch()
    kine.pass_time(30)
    assert (VALID_PING in kine.member.requests) == ignores_progress
    assert (kine.streams, kine.version_reads, len(kine.member.watches)) == (1, 0, 1)


@pytest.mark.parametrize("interval", [0, INTERVAL])
@pytest.mark.parametrize("is_denied", [False, True], ids=["probed", "probe_denied"])
def test_grpc_proxy_gets_no_progress_request_after_a_move_from_a_member(interval, is_denied):
    script = WatchScript()
    script.machine.view = StreamView(interval)
    watcher = script.watch()
    script.pass_time(11)
    assert script.sent("progress")
    script.member.uses_requested_ids = False
    script.disconnect()
    script.reconnect()
    script.settle()
    if is_denied:
        script.member.denied.add(b"k")
    script.do(script.machine.ask_progress(watcher, script.now))
    script.settle()
    script.pass_time(9)
    assert (PING in script.member.requests) == bool(interval)
    assert script.sent("progress") == []
