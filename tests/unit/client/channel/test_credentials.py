"""Who gets the token, who waits for it, and when enough is enough; no wire, no clock."""

from __future__ import annotations

from typing import Any

from etcd_pinwheel import Unauthenticated
from etcd_pinwheel.client.channel.credentials import (
    MAX_REJECTION_SECONDS,
    REPLICATION_SECONDS,
    Await,
    Credentials,
    Fetch,
    Token,
    TokenRejections,
)
from etcd_pinwheel.protos.errors import Code

NOW = 1000.0
REFUSAL = Unauthenticated("wrong", code=Code.INVALID_ARGUMENT)


def made() -> Credentials:
    return Credentials("alice", "secret")


def logged_in(credentials: Credentials, text: str = "t.1") -> Token:
    assert isinstance(credentials.ask(), Fetch)
    return credentials.succeeded(text, NOW)


def test_of_many_who_need_a_token_one_gets_it_and_all_have_it() -> None:
    credentials = made()
    answers = [credentials.ask() for _ in range(100)]
    assert answers == [Fetch(1), *[Await(1)] * 99]
    token = credentials.succeeded("t.1", NOW)
    assert token.metadata == (("token", "t.1"),)
    assert {credentials.ask(joined=1) for _ in range(99)} == {token}
    assert credentials.logins == 1


def test_the_metadata_is_made_once() -> None:
    credentials = made()
    token = logged_in(credentials)
    again = credentials.ask()
    assert isinstance(again, Token)
    assert again.metadata is token.metadata


def test_a_refusal_is_for_all_who_waited_and_for_nobody_else() -> None:
    credentials = made()
    credentials.ask()
    waiting = credentials.ask()
    assert isinstance(waiting, Await)
    credentials.refused(REFUSAL)
    assert credentials.ask() == Fetch(2)  # a later call
    assert credentials.ask(waiting.login) is REFUSAL
    assert credentials.ask(2) == Await(2)


def test_who_gives_up_leaves_it_to_one_of_those_who_wait() -> None:
    credentials = made()
    credentials.ask()
    credentials.failed()
    assert [credentials.ask(1) for _ in range(3)] == [Fetch(2), Await(2), Await(2)]


def test_an_old_refusal_is_not_told_to_who_waited_for_a_flight_that_gave_up() -> None:
    credentials = made()
    credentials.ask()
    credentials.refused(REFUSAL)
    credentials.ask()
    credentials.failed()
    assert credentials.ask(joined=2) == Fetch(3)


def test_a_server_that_asks_nobody_is_sent_no_token() -> None:
    assert logged_in(made(), "").metadata == ()


def test_a_token_that_was_refused_to_many_is_asked_for_once() -> None:
    credentials = made()
    old = logged_in(credentials)
    for _ in range(10):
        credentials.reject(old)
    new = logged_in(credentials, "t.2")
    for _ in range(10):
        credentials.reject(old)  # by those who hear of it late
    assert credentials.ask() is new
    assert credentials.logins == 2


def test_a_new_token_may_be_news_to_who_has_not_accepted_it() -> None:
    token = logged_in(made())
    token.known_to.add("a")
    assert token.may_be_unknown_to("b", NOW)
    assert not token.may_be_unknown_to("a", NOW)
    assert not token.may_be_unknown_to("b", NOW + REPLICATION_SECONDS)
    assert not logged_in(made(), "").may_be_unknown_to("b", NOW)  # there is none


# How often one call tries


def test_a_refused_call_is_sent_again_with_growing_pauses_until_it_is_hopeless() -> None:
    refusals, now, pauses = TokenRejections(), NOW, []
    while refusals.add(now):
        pauses.append(refusals.pause_seconds)
        now += refusals.pause_seconds + 0.001
    assert pauses[:5] == [0.0, 0.01, 0.02, 0.04, 0.08]
    assert sorted(pauses) == pauses
    assert pauses[-1] == 0.5
    assert now - NOW >= MAX_REJECTION_SECONDS


def test_what_happens_in_between_begins_a_new_row() -> None:
    refusals = TokenRejections()
    for now in (0.0, MAX_REJECTION_SECONDS, 2 * MAX_REJECTION_SECONDS):
        assert refusals.add(now)
        assert refusals.pause_seconds == 0.0
        refusals.clear()


def test_an_outage_between_two_rejections_does_not_end_the_retries():
    rejections = TokenRejections()
    assert rejections.add(NOW)
    assert rejections.add(NOW + 10 * MAX_REJECTION_SECONDS)


def test_no_repr_tells_the_password_or_the_token() -> None:
    credentials = made()
    token = logged_in(credentials)
    things: list[Any] = [credentials, token, TokenRejections(), Fetch(1), Await(1)]
    told = " ".join(map(repr, things))
    assert "alice" in told
    assert "secret" not in told
    assert "t.1" not in told
