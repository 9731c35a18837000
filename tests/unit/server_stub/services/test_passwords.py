"""Hashing passwords: limits, and nothing to learn from how long it takes."""

import asyncio
import threading
from collections.abc import Iterator
from typing import Any

import bcrypt
import pytest

from etcd_pinwheel.protos.errors import TOO_MANY_REQUESTS, Refused
from etcd_pinwheel.server_stub.services.passwords import MAX_WAITING, TOO_LONG, Passwords

COST = 4


@pytest.fixture
def passwords() -> Iterator[Passwords]:
    passwords = Passwords(COST)
    yield passwords
    passwords.close()


async def test_a_password_matches_only_its_hash(passwords: Passwords) -> None:
    known = await passwords.hashed("open sesame")
    assert await passwords.matches("open sesame", known)
    assert not await passwords.matches("open sesame!", known)
    assert not await passwords.matches("", known)
    assert not await passwords.matches("open sesame", b"")
    assert not await passwords.matches("open sesame", None)


async def test_a_guess_costs_the_same_for_a_user_who_does_not_exist(
    passwords: Passwords, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One comparison with a hash of the same cost; time itself would be a noisy witness."""
    compared: list[bytes] = []
    check = bcrypt.checkpw

    def note(password: bytes, known: bytes) -> bool:
        compared.append(known)
        return check(password, known)

    known = await passwords.hashed("open sesame")
    monkeypatch.setattr(bcrypt, "checkpw", note)
    await passwords.matches("guess", known)
    await passwords.matches("guess", None)
    assert [each[:7] for each in compared] == [b"$2b$%02d$" % COST] * 2
    assert compared[0] != compared[1]


async def test_long_passwords_are_rejected(passwords: Passwords) -> None:
    """bcrypt would ignore their ends."""
    with pytest.raises(Refused) as refused:
        await passwords.hashed("é" * 37)
    assert refused.value.refusal is TOO_LONG
    known = await passwords.hashed("é" * 36)
    assert await passwords.matches("é" * 36, known)


async def test_logins_beyond_a_limit_are_rejected(
    passwords: Passwords, monkeypatch: pytest.MonkeyPatch
) -> None:
    go_on = threading.Event()

    def wait(*_: Any) -> bool:
        go_on.wait(20)
        return False

    monkeypatch.setattr(bcrypt, "checkpw", wait)
    waiting = [asyncio.ensure_future(passwords.matches("x", b"x")) for _ in range(MAX_WAITING)]
    await asyncio.sleep(0)
    with pytest.raises(Refused) as refused:
        await passwords.matches("x", b"x")
    assert refused.value.refusal is TOO_MANY_REQUESTS
    go_on.set()
    assert not any(await asyncio.gather(*waiting))
