"""The kind, the cause and the outcome that the page gets for each error."""

import re

import pytest

from etcd_pinwheel.client import errors
from etcd_pinwheel.client.channel import failure_reason
from etcd_pinwheel.console.errors import STATUS, error_json
from etcd_pinwheel.console.names import BadName
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.visitor import NotAuthenticated
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code
from tests.support.paths import ROOT


def failed(kind, text="details", *, rpc=rpcs.KV_TXN, code=Code.UNAVAILABLE, reason=""):
    reasons = {"http://10.0.0.1:2379": reason} if reason else None
    return kind(text, code=code, rpc=rpc.path, reasons=reasons)


def held_write():
    error = failed(errors.NotSent, reason="Connection refused")
    error.is_held = True
    return error


def bulk_write(cause):
    error = errors.BulkWriteError("stopped")
    error.__cause__ = cause
    return error


CASES = [
    (failed(errors.NoSpaceRefused), "refused", "no-space"),
    (failed(errors.NoSpaceOutcomeUnknown), "refused", "no-space"),
    (bulk_write(failed(errors.NoSpaceRefused)), "refused", "no-space"),
    (failed(errors.Corrupt), "refused", "corrupt"),
    (failed(errors.NoLeader), "refused", "no-leader"),
    (held_write(), "away", "no-leader"),
    (
        errors.PermissionDenied("", code=Code.PERMISSION_DENIED, advice="grant it"),
        "denied",
        "marker-denied",
    ),
    (failed(errors.TimedOut), "away", "timeout"),
    (TimeoutError(), "away", "timeout"),
    (failed(errors.NotSent, code=Code.DEADLINE_EXCEEDED), "away", "timeout"),
    (failed(errors.ConnectionLost), "away", "connection-lost"),
    (errors.WatchInterrupted("gone", next_revision=1), "away", "connection-lost"),
    (failed(errors.Unavailable), "away", "aborted"),
    (failed(errors.NotSent, reason="Connection refused"), "away", "unreachable"),
    (failed(errors.NotSent, reason=failure_reason.name_mismatch("etcd")), "away", "tls"),
    (failed(errors.NotSent, reason=failure_reason.UNTRUSTED_CERTIFICATE), "away", "tls"),
    (failed(errors.NotSent, code=Code.UNAUTHENTICATED), "away", "no-auth-token"),
    (failed(errors.WrongCluster), "away", "wrong-cluster"),
    (errors.DiscoveryFailed(), "away", "discovery"),
    (failed(errors.StaleRead), "away", "stale-read"),
    (failed(errors.RequestTooLarge), "refused", "request-too-large"),
    (failed(errors.ReplyTooLarge), "refused", "response-too-large"),
    (failed(errors.Refused, table.TOO_MANY_OPS.text), "refused", "too-many-operations"),
    (failed(errors.TooManyRequests), "refused", "rate-limited"),
    (failed(errors.LeaseNotFound), "refused", "lease-not-found"),
    (failed(errors.KeyNotFound), "refused", "key-not-found"),
    (failed(errors.MemberNotFound), "refused", "member-not-found"),
    (failed(errors.FutureRevision), "refused", "future-revision"),
    (failed(errors.LearnerCannotServe), "refused", "learner"),
    (failed(errors.NotEtcd), "refused", "unsupported"),
    (failed(errors.WatchCanceled), "refused", "watch-canceled"),
    (failed(errors.LeaseExists), "refused", "rejected"),
    (errors.AnswerLost(7, "compacted", rpc=""), "refused", "response-lost"),
    (
        errors.HistoryLost(known_revision=9, revision=1, same_cluster=True),
        "refused",
        "history-lost",
    ),
    (errors.MirrorConflict(), "refused", "failed"),
    (failed(errors.Compacted), "compacted", "compacted"),
    (failed(errors.PermissionDenied), "denied", "write-denied"),
    (failed(errors.PermissionDenied, rpc=rpcs.KV_RANGE), "denied", "read-denied"),
    (failed(errors.PermissionDenied, rpc=rpcs.MAINTENANCE_DEFRAGMENT), "denied", "admin-denied"),
    (failed(errors.Unauthenticated), "login", "unauthenticated"),
    (failed(errors.WatchCanceled, f"desc = {table.USER_EMPTY.text}"), "login", "unauthenticated"),
    (errors.ClientClosed(), "login", "session-ended"),
    (NotAuthenticated("enter"), "enter", "token-required"),
    (errors.SettingsError("pool_size: too large"), "wrong", "invalid-settings"),
    (errors.InvalidArgument(table.AUTH_FAILED.text), "wrong", "invalid-request"),
    (BadName("a\\"), "wrong", "invalid-request"),
    (errors.ConfigError("ca", "no such file"), "wrong", "client-config"),
    (errors.WrongEventLoop(), "internal", "client-unusable"),
    (KeyError("hunter2"), "internal", "internal"),
]


@pytest.mark.parametrize(("error", "kind", "cause"), CASES, ids=[case[2] for case in CASES])
def test_kind_and_cause(error, kind, cause):
    described = error_json(error)
    assert (described["kind"], described["cause"]) == (kind, cause)
    assert kind in STATUS


def test_every_cause_has_a_message():
    """A browser test checks that Chinese has the same keys."""
    texts = (ROOT / "console/page/text/en/errors.js").read_text()
    assert {cause for *_, cause in CASES} <= set(re.findall(r"'error\.([\w-]+)':", texts))


@pytest.mark.parametrize(
    ("error", "is_read", "is_unknown"),
    [
        (failed(errors.TimedOut), False, True),
        (failed(errors.NoSpaceOutcomeUnknown), False, True),
        (failed(errors.TimedOut), True, False),
        (failed(errors.TimedOut, rpc=rpcs.KV_RANGE), False, False),
        (failed(errors.NoSpaceRefused), False, False),
        (held_write(), False, False),
    ],
)
def test_only_a_write_that_was_sent_has_an_unknown_outcome(error, is_read, is_unknown):
    assert error_json(error, is_read=is_read)["outcome_unknown"] is is_unknown


def test_a_read_only_transaction_needs_read_permission():
    assert error_json(failed(errors.PermissionDenied), is_read=True)["cause"] == "read-denied"


def test_the_message_of_a_bug_stays_in_the_log():
    assert error_json(KeyError("hunter2"))["text"] == "KeyError"


@pytest.mark.parametrize(
    ("roles", "age_seconds", "cause"),
    [
        (("follows", "down", "down"), 1, "no-leader"),
        (("follows", "down", "down"), 60, "timeout"),
        (("leads", "follows", "down"), 1, "timeout"),
        (("follows", "unseen", "down"), 1, "timeout"),
        (("down", "down", "down"), 1, "timeout"),
    ],
)
def test_a_timeout_is_blamed_on_the_leader_only_with_evidence(roles, age_seconds, cause):
    times = [1000.0]
    notes = Notes(clock=lambda: times[-1])
    notes.note_roles(dict(zip("abc", roles, strict=True)))
    times.append(1000.0 + age_seconds)
    error = failed(errors.TimedOut)
    assert error_json(error, is_leaderless=notes.is_leaderless)["cause"] == cause
