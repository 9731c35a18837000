"""Login state, with a fake clock."""

import pytest

from etcd_pinwheel.server_stub.auth.tokens import SimpleTokens, new_prefix


def test_a_token_expires_after_being_unused_for_its_ttl() -> None:
    tokens = SimpleTokens(ttl_seconds=10)
    tokens.add("a", "alice", now=0)
    assert [tokens.user_of("a", now) for now in (9, 19, 29, 39.1, 39.2)] == [
        "alice",
        "alice",
        "alice",
        None,
        None,
    ]


def test_a_user_is_logged_out_everywhere() -> None:
    tokens = SimpleTokens(ttl_seconds=10)
    for token, user in (("a1", "alice"), ("a2", "alice"), ("b", "bob")):
        tokens.add(token, user, now=0)
    tokens.invalidate_user("alice")
    tokens.add("a3", "alice", now=0)
    assert [tokens.user_of(each, 1) for each in ("a1", "a2", "a3", "b")] == [
        None,
        None,
        "alice",
        "bob",
    ]


def test_the_least_recently_used_tokens_are_evicted() -> None:
    """A million idle tokens are as many as there can be."""
    tokens = SimpleTokens(ttl_seconds=1000, limit=1000)
    tokens.add("in use", "alice", now=0)
    for number in range(5000):
        tokens.add(f"idle {number}", "bob", now=number / 1000)
        assert tokens.user_of("in use", now=number / 1000) == "alice"
    assert len(tokens) == 1000
    assert tokens.user_of("idle 10", now=5) is None
    assert tokens.user_of("idle 4999", now=5) == "bob"


def test_expired_tokens_leave_memory() -> None:
    tokens = SimpleTokens(ttl_seconds=10)
    for number in range(100):
        tokens.add(str(number), "alice", now=0)
    for number in range(20):
        tokens.add(f"new {number}", "alice", now=11)
    assert len(tokens) == 20


def test_tokens_are_not_shown() -> None:
    tokens = SimpleTokens(ttl_seconds=10)
    secret = new_prefix()
    tokens.add(secret, "alice", now=0)
    assert repr(tokens) == "<1 tokens>"
    assert len({new_prefix() for _ in range(100)}) == 100


def test_logged_out_users_do_not_use_memory_forever() -> None:
    """Some programs make a user for each of their runs, and remove it afterwards."""
    tokens = SimpleTokens(10.0)
    for number in range(1000):
        tokens.add(f"{number}", f"run {number}", float(number))
        tokens.invalidate_user(f"run {number}")
        assert tokens.user_of(f"{number}", number + 10.0) is None
    assert len(tokens._invalidated) + len(tokens._invalidated_earlier) < 30


@pytest.mark.parametrize("later", range(1, 25))
def test_a_logged_out_user_stays_logged_out(later: int) -> None:
    tokens = SimpleTokens(10.0)
    tokens.add("old", "ann", 100.0)
    tokens.invalidate_user("ann")
    for now in range(101, 101 + later):
        tokens.add(f"{now}", "bob", float(now))
    assert tokens.user_of("old", 100.0 + later) is None
