"""The logins of a session, their backoff, and the resends after a rejected token."""

import pytest

from etcd_pinwheel import Unauthenticated
from etcd_pinwheel.client.auth.session import Session
from etcd_pinwheel.client.auth.sources import Password
from etcd_pinwheel.client.auth.token import (
    MAX_REJECTION_SECONDS,
    REPLICATION_SECONDS,
    Token,
    TokenRejections,
)
from etcd_pinwheel.protos.errors import Code

NOW = 1000.0


def log_in(session, text="t.1"):
    session.end(session.begin_for_call(NOW), Token.of(text, NOW))
    return session.token


def reject(session):
    session.discard(session.token)
    attempt, error = session.begin_for_call(NOW), Unauthenticated("no", code=Code.INVALID_ARGUMENT)
    session.reject_password("secret", error, NOW)
    session.end(attempt, error)


def test_one_login_is_in_flight_at_a_time():
    session = Session()
    attempt = session.begin_for_call(NOW)
    assert (session.begin_for_call(NOW), session.begin_for_check(NOW)) == (None, None)
    session.end(attempt, Token.of("t.1", NOW))
    assert session.begin_for_call(NOW) is None


def test_a_login_that_was_given_up_does_not_end_its_successor():
    session = Session()
    session.end(first := session.begin_for_call(NOW), None)
    second = session.begin_for_call(NOW)
    session.end(first, OSError())
    assert session.attempt is second


def test_a_token_is_renewed_once_before_it_expires_and_stays_in_use():
    token = log_in(session := Session())
    attempt = session.begin_before_expiry(token, NOW)
    assert session.token is token
    session.end(attempt, OSError())
    assert session.begin_before_expiry(token, NOW) is None


def test_a_late_rejection_does_not_discard_the_next_token():
    old = log_in(session := Session())
    session.discard(old)
    new = log_in(session, "t.2")
    session.discard(old)
    assert session.token is new


def test_only_a_call_retries_a_wrong_fixed_password():
    log_in(session := Session())
    reject(session)
    assert session.begin_for_check(2 * NOW) is None
    assert session.begin_for_call(NOW)


def test_a_rotation_delays_only_the_rejected_password():
    log_in(session := Session(can_rotate=True))
    reject(session)
    with pytest.raises(Unauthenticated):
        session.check_password("secret", NOW + 0.4)
    session.check_password("secret", NOW + 0.5)
    session.check_password("new", NOW + 0.5)
    assert session.rotation is None


def test_logins_for_checks_are_a_minute_apart():
    session, times = Session(), []
    for now in range(150):
        if attempt := session.begin_for_check(now):
            session.end(attempt, Token.of("t.1", now))
            times.append(now)
    assert times == [0, 60, 120]


def test_a_new_token_may_be_unknown_to_a_member_that_has_not_accepted_it() -> None:
    token = log_in(Session())
    token.known_to.add("a")
    assert token.may_be_unknown_to("b", NOW)
    assert not token.may_be_unknown_to("a", NOW)
    assert not token.may_be_unknown_to("b", NOW + REPLICATION_SECONDS)
    assert not log_in(Session(), "").may_be_unknown_to("b", NOW)  # there is none


# Resends


def test_resends_back_off_until_the_time_limit() -> None:
    refusals, now, pauses = TokenRejections(), NOW, []
    while refusals.add(now):
        pauses.append(refusals.pause_seconds)
        now += refusals.pause_seconds + 0.001
    assert pauses[:5] == [0.0, 0.01, 0.02, 0.04, 0.08]
    assert sorted(pauses) == pauses
    assert pauses[-1] == 0.5
    assert now - NOW >= MAX_REJECTION_SECONDS


def test_passing_authentication_resets_the_count() -> None:
    refusals = TokenRejections()
    for now in (0.0, MAX_REJECTION_SECONDS, 2 * MAX_REJECTION_SECONDS):
        assert refusals.add(now)
        assert refusals.pause_seconds == 0.0
        refusals.clear()


def test_an_outage_between_two_rejections_does_not_end_the_retries():
    rejections = TokenRejections()
    assert rejections.add(NOW)
    assert rejections.add(NOW + 10 * MAX_REJECTION_SECONDS)


def test_no_repr_contains_the_password_or_the_token():
    token = log_in(session := Session(can_rotate=True))
    reject(session)
    text = repr([Password("alice", "secret"), token, session, vars(session)])
    assert "secret" not in text
    assert "t.1" not in text
