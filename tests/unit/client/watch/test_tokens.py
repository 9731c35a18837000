"""Watches whose stream's token is rejected. No I/O, no clock."""

from collections.abc import Sequence
from random import Random
from typing import Any

import pytest

from etcd_pinwheel.client.auth.token import MAX_REJECTION_SECONDS
from etcd_pinwheel.client.errors import (
    ClientClosed,
    EtcdError,
    NotSent,
    PermissionDenied,
    Unauthenticated,
    WatchInterrupted,
)
from etcd_pinwheel.client.streams.stream import (
    CancelStream,
    OpenStream,
    Phase,
    SendMessage,
    SetTimer,
)
from etcd_pinwheel.client.watch.machine import WatchMachine
from etcd_pinwheel.client.watch.reads import CheckPermission
from etcd_pinwheel.client.watch.watcher import Watcher, WatcherState
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.errors import Code, Refusal
from etcd_pinwheel.protos.etcdserverpb import ResponseHeader, WatchCreateRequest, WatchResponse
from etcd_pinwheel.protos.mvccpb import Event, KeyValue
from tests.support.client.watch_script import without_probes

OLD_TOKEN = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"
OLD_STORE = "rpc error: code = InvalidArgument desc = etcdserver: revision of auth store is old"
NO_TOKEN = "rpc error: code = InvalidArgument desc = etcdserver: user name is empty"
DENIED = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
RENEWED = CancelStream(token_refused=True)


def error(row: Refusal, kind: type[Any] = Unauthenticated) -> Any:
    return kind(row.text, code=row.code)


def event(revision: int) -> Event:
    return Event(kv=KeyValue(key=b"k", mod_revision=revision))


class Script:
    """A fake pump for a client with a password."""

    def __init__(self, *, has_password: bool = True, awaits_tokens: bool = False) -> None:
        self.machine = without_probes(
            WatchMachine(Random(1), has_password=has_password, awaits_tokens=awaits_tokens)
        )
        self.now = 100.0
        self.created: list[bytes] = []
        self.cancelled: list[int] = []
        self.seen: list[Any] = []
        self.alarm: float | None = None

    def do(self, actions: Sequence[Any]) -> list[Any]:
        for action in actions:
            match action:
                case SendMessage(message) if message.HasField("create_request"):
                    self.created.append(message.create_request.key)
                case SendMessage(message) if message.HasField("cancel_request"):
                    self.cancelled.append(message.cancel_request.watch_id)
                case SetTimer(time):
                    self.alarm = time
                case OpenStream():
                    self.do(self.machine.opened(self.now))
        self.seen += actions
        return list(actions)

    def watch(self, key: bytes = b"k", **options: Any) -> Watcher:
        options = {"buffer_events": 9, "max_outage_seconds": None, **options}
        watcher = Watcher(WatchCreateRequest(key=key, range_end=b"z"), **options)
        self.do(self.machine.add(watcher, self.now))
        return watcher

    def hear(self, watch_id: int = 0, revision: int = 10, **more: Any) -> list[Any]:
        header = ResponseHeader(revision=revision, cluster_id=7)
        message = WatchResponse(header=header, watch_id=watch_id, **more)
        return self.do(self.machine.received(message, self.now))

    def admit(self, watch_id: int = 0, revision: int = 10) -> None:
        self.hear(watch_id, revision, created=True)

    def refuse(self, reason: str, watch_id: int = -1) -> list[Any]:
        return self.hear(watch_id, created=True, canceled=True, cancel_reason=reason)

    def lose(self, why: Exception | None) -> None:
        self.do(self.machine.on_stream_end(why, self.now))

    def reopen(self) -> None:
        """Advance the time until the next stream is opened."""
        assert self.machine.phase is Phase.WAITING
        assert self.alarm is not None
        assert self.alarm <= self.now + 2.0
        self.now = self.alarm
        self.do(self.machine.on_timer(self.now))

    def report(self, tried: CheckPermission, why: EtcdError | None) -> list[Any]:
        return self.do(tried.then(why, self.now))


@pytest.fixture
def script() -> Script:
    return Script()


def the_check(actions: Sequence[Any]) -> CheckPermission:
    (check,) = [action for action in actions if isinstance(action, CheckPermission)]
    return check


# Servers that report an old token


@pytest.mark.parametrize("reason", [OLD_TOKEN, OLD_STORE, NO_TOKEN])
def test_a_watch_with_a_rejected_token_is_created_with_another(script: Script, reason: str) -> None:
    watcher = script.watch()
    assert RENEWED in script.refuse(reason)
    script.reopen()
    script.admit()
    assert watcher.state is WatcherState.LIVE
    assert script.created == [b"k", b"k"]


def test_other_watches_on_the_stream_resume_without_loss(script: Script) -> None:
    live = script.watch(b"live")
    script.admit()
    script.hear(0, 15, events=[event(12), event(15)])
    refused = script.watch(b"refused")
    script.refuse(OLD_TOKEN)
    script.reopen()
    script.admit(0, 20)
    script.admit(1, 20)
    assert script.created == [b"live", b"refused", b"live", b"refused"]
    assert (live.next_revision, live.state, refused.state) == (
        16,
        WatcherState.LIVE,
        WatcherState.LIVE,
    )


def test_a_stream_with_a_rejected_token_ends_no_watch(script: Script) -> None:
    """The pump opens the next stream with another token."""
    watchers = [script.watch(), script.watch()]
    script.lose(error(table.INVALID_AUTH_TOKEN))
    script.reopen()
    script.admit(0)
    script.admit(1)
    assert {watcher.state for watcher in watchers} == {WatcherState.LIVE}


def test_a_watch_whose_tokens_are_rejected_eventually_ends(script: Script) -> None:
    other = script.watch(b"other")
    script.admit()
    watcher = script.watch()
    ends_at = script.now + MAX_REJECTION_SECONDS
    while script.now < ends_at:
        assert watcher.error is None
        script.refuse(OLD_TOKEN)
        script.reopen()
        script.admit()  # the other watch
    script.refuse(OLD_TOKEN)
    assert isinstance(watcher.error, Unauthenticated)
    assert watcher.error.text == table.INVALID_AUTH_TOKEN.text
    assert other.state is WatcherState.LIVE


def test_watches_whose_streams_are_rejected_eventually_end(script: Script) -> None:
    watcher = script.watch()
    ends_at = script.now + MAX_REJECTION_SECONDS
    while script.now < ends_at:
        assert watcher.error is None
        script.lose(error(table.INVALID_AUTH_TOKEN))
        script.reopen()
    script.lose(error(table.INVALID_AUTH_TOKEN))
    assert isinstance(watcher.error, Unauthenticated)


def test_a_successful_creation_resets_the_count(script: Script) -> None:
    watcher = script.watch()
    for _ in range(5):
        script.lose(error(table.INVALID_AUTH_TOKEN))
        script.reopen()
        script.admit()
    assert watcher.state is WatcherState.LIVE


def test_a_watch_canceled_for_its_token_is_resumed(script: Script) -> None:
    watcher = script.watch()
    script.admit()
    script.hear(0, 12, events=[event(12)])
    assert RENEWED in script.hear(0, canceled=True, cancel_reason=OLD_TOKEN)
    script.reopen()
    script.admit(0, 20)
    assert (watcher.state, watcher.next_revision) == (WatcherState.LIVE, 13)


@pytest.mark.parametrize("row", [table.AUTH_FAILED, table.NO_PASSWORD_USER])
def test_a_wrong_password_ends_all_watches(script: Script, row: Refusal) -> None:
    watchers = [script.watch(), script.watch()]
    wrong = error(row)
    script.lose(wrong)
    assert [watcher.error for watcher in watchers] == [wrong, wrong]


def test_without_a_password_a_rejected_token_ends_the_watch() -> None:
    script = Script(has_password=False)
    watcher, other = script.watch(), script.watch()
    assert RENEWED not in script.refuse(NO_TOKEN)
    assert isinstance(watcher.error, Unauthenticated)
    script.lose(error(table.USER_EMPTY))
    assert isinstance(other.error, Unauthenticated)


# Externally refreshed tokens

NO_OTHER = Unauthenticated("there is no other token", code=Code.UNAUTHENTICATED)


def test_a_watch_waits_for_an_external_token() -> None:
    """The watch retries indefinitely, with backoff."""
    script = Script(awaits_tokens=True)
    watcher = script.watch()
    script.admit()
    script.hear(0, 12, events=[event(12)])
    script.lose(NotSent("it restarts", code=Code.UNAVAILABLE))
    ends_at, tries = script.now + 20 * MAX_REJECTION_SECONDS, 0
    while script.now < ends_at:
        tries += 1
        script.reopen()
        script.refuse(OLD_STORE)
        script.reopen()
        script.lose(NO_OTHER)
        script.reopen()
        script.lose(error(table.INVALID_AUTH_TOKEN))
    assert tries < 200
    script.reopen()
    script.admit(0, 20)
    assert (watcher.state, watcher.next_revision) == (WatcherState.LIVE, 13)


def test_a_new_watch_does_not_wait_for_an_external_token() -> None:
    """This matches the behavior of unary calls."""
    script = Script(awaits_tokens=True)
    old = script.watch(b"old")
    script.admit()
    new = script.watch(b"new")
    script.refuse(OLD_STORE)
    script.lose(NO_OTHER)
    assert new.error is None
    script.reopen()
    script.lose(NO_OTHER)
    assert (new.error, old.error) == (NO_OTHER, None)
    script.reopen()
    script.admit()
    assert old.state is WatcherState.LIVE


def test_max_outage_limits_the_wait_for_an_external_token() -> None:
    script = Script(awaits_tokens=True)
    watcher = script.watch(max_outage_seconds=3.0)
    script.admit()
    script.hear(0, canceled=True, cancel_reason=OLD_STORE)
    ends_at = script.now + 3.0
    while script.now < ends_at:
        script.reopen()
        if watcher.error is None:
            script.refuse(OLD_STORE)
    assert isinstance(watcher.error, WatchInterrupted)
    assert isinstance(watcher.error.__cause__, Unauthenticated)


def test_a_denied_watch_also_waits_for_an_external_token() -> None:
    """etcd 3.5 says "permission denied", and the read that checks it finds no other token."""
    script = Script(awaits_tokens=True)
    watcher = script.watch()
    script.admit()
    script.lose(None)
    for _ in range(50):
        script.reopen()
        script.report(the_check(script.refuse(DENIED)), NO_OTHER)
    script.reopen()
    script.report(the_check(script.refuse(DENIED)), None)
    script.reopen()
    script.admit()
    assert watcher.state is WatcherState.LIVE


def test_an_unauthorized_watch_ends_even_with_external_tokens() -> None:
    script = Script(awaits_tokens=True)
    watcher = script.watch()
    script.admit()
    script.hear(0, canceled=True, cancel_reason=DENIED)
    check = the_check(script.seen)
    script.report(check, error(table.PERMISSION_DENIED, PermissionDenied))
    assert isinstance(watcher.error, PermissionDenied)


# Servers that say "permission denied", as etcd 3.5 does


def test_a_denied_watch_with_readable_keys_had_an_old_token(script: Script) -> None:
    """etcd#12385: a new watch on an old stream is rejected although calls get new tokens."""
    live = script.watch(b"live")
    script.admit()
    watcher = script.watch(b"k")
    check = the_check(script.refuse(DENIED))
    assert (check.key, check.range_end) == (b"k", b"z")
    assert RENEWED not in script.seen
    assert RENEWED in script.report(check, None)
    script.reopen()
    script.admit(0)
    script.admit(1)
    assert {live.state, watcher.state} == {WatcherState.LIVE}


def test_a_denied_watch_with_unreadable_keys_ends_alone(script: Script) -> None:
    live = script.watch(b"live")
    script.admit()
    watcher = script.watch()
    check = the_check(script.refuse(DENIED))
    later = script.watch(b"later")
    script.admit(1)
    actions = script.report(check, error(table.PERMISSION_DENIED, PermissionDenied))
    assert not any(isinstance(action, CancelStream) for action in actions)
    assert isinstance(watcher.error, PermissionDenied)
    assert watcher.error.rpc == "/etcdserverpb.Watch/Watch"
    assert {live.state, later.state} == {WatcherState.LIVE}
    assert script.created == [b"live", b"k", b"later"]


def test_a_wrong_password_found_by_the_read_ends_the_watch(script: Script) -> None:
    watcher = script.watch()
    check = the_check(script.refuse(DENIED))
    wrong = error(table.AUTH_FAILED)
    script.report(check, wrong)
    assert watcher.error is wrong


def test_a_watch_is_created_again_after_a_failed_read(script: Script) -> None:
    watcher = script.watch()
    for _ in range(5):
        check = the_check(script.refuse(DENIED))
        assert CancelStream() in script.report(check, NotSent("nobody", code=Code.UNAVAILABLE))
        script.reopen()
    script.admit()
    assert watcher.state is WatcherState.LIVE


def test_a_repeatedly_denied_watch_eventually_ends(script: Script) -> None:
    """The new token may not have replicated to the watch's member yet."""
    watcher = script.watch()
    ends_at = script.now + MAX_REJECTION_SECONDS
    while script.now < ends_at:
        script.report(the_check(script.refuse(DENIED)), None)
        assert watcher.error is None
        script.reopen()
    script.report(the_check(script.refuse(DENIED)), None)
    assert isinstance(watcher.error, PermissionDenied)


def test_several_denied_watches_reopen_the_stream_once(script: Script) -> None:
    first, second = script.watch(), script.watch()
    checks = [the_check(script.refuse(DENIED)) for _ in range(2)]
    assert RENEWED in script.report(checks[0], None)
    script.reopen()
    assert not any(isinstance(each, CancelStream) for each in script.report(checks[1], None))
    script.admit(0)
    script.admit(1)
    assert {first.state, second.state} == {WatcherState.LIVE}


def test_a_stream_that_breaks_during_the_read_is_not_reopened_twice(script: Script) -> None:
    watcher = script.watch()
    check = the_check(script.refuse(DENIED))
    script.lose(None)
    script.reopen()
    assert not any(isinstance(action, CancelStream) for action in script.report(check, None))
    script.admit()
    assert watcher.state is WatcherState.LIVE


def test_a_watch_ended_by_its_user_during_the_read(script: Script) -> None:
    watcher = script.watch()
    check = the_check(script.refuse(DENIED))
    script.do(script.machine.remove(watcher, script.now))
    assert script.report(check, None) == []
    assert watcher.error is None


def test_a_client_closed_during_the_read(script: Script) -> None:
    watcher = script.watch()
    check = the_check(script.refuse(DENIED))
    closed = ClientClosed("closed")
    script.do(script.machine.close(closed))
    assert watcher.error is closed
    assert script.report(check, closed) == []


def test_an_outage_ends_a_watch_during_the_read(script: Script) -> None:
    watcher = script.watch(max_outage_seconds=3.0)
    script.refuse(DENIED)
    assert script.alarm == script.now + 3.0
    script.now = script.alarm
    script.do(script.machine.on_timer(script.now))
    assert isinstance(watcher.error, WatchInterrupted)


def test_without_a_password_a_denial_ends_the_watch() -> None:
    script = Script(has_password=False)
    watcher = script.watch()
    script.refuse(DENIED)
    assert isinstance(watcher.error, PermissionDenied)
    assert not any(isinstance(action, CheckPermission) for action in script.seen)


@pytest.mark.parametrize("has_password", [True, False])
def test_a_watch_silenced_by_a_denial_is_created_again(has_password: bool) -> None:
    """etcd 3.5 denies a watch with ID 0, then stops sending events for the watch with that ID."""
    script = Script(has_password=has_password)
    live, other = script.watch(b"live"), script.watch(b"other")
    script.admit(0)
    script.admit(1)
    script.hear(0, 12, events=[event(12)])
    script.watch(b"denied")
    script.refuse(DENIED, watch_id=0)
    assert script.cancelled == [0]
    assert script.created == [b"live", b"other", b"denied", b"live"]
    script.hear(0, 20, canceled=True)  # the response to the cancellation
    script.admit(2, 20)
    assert (live.watch_id, live.next_revision, live.state) == (2, 13, WatcherState.LIVE)
    assert other.watch_id == 1
