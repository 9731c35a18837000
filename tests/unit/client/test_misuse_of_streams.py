"""Leases, locks, elections and watches reject an invalid argument by name."""

import copy
import pickle
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import AsyncClient, Client, InvalidArgument

NOWHERE = "127.0.0.1:1"
WORDS = "soon"


@pytest.mark.parametrize(
    ("argument", "misuse"),
    [
        ("ttl", lambda etcd: etcd.lease(WORDS)),
        ("ttl", lambda etcd: etcd.lease(ttl=0)),
        ("id", lambda etcd: etcd.lease(5, id=WORDS)),
        ("timeout", lambda etcd: etcd.lease(5, timeout=WORDS).open()),
        ("ttl", lambda etcd: etcd.leases.grant(2.5)),
        ("lease", lambda etcd: etcd.leases.revoke(None)),
        ("lease", lambda etcd: etcd.leases.time_to_live(None)),
        ("keys", lambda etcd: etcd.leases.time_to_live(5, keys=WORDS)),
        ("lease", lambda etcd: etcd.leases.keep_alive_once(None)),
        ("lease", lambda etcd: etcd.leases.keep_alive(None).open()),
        ("ttl", lambda etcd: etcd.lock("l", ttl=WORDS)),
        ("lease", lambda etcd: etcd.lock("l", lease=5)),
        ("name", lambda etcd: etcd.lock(5, ttl=5)),
        ("timeout", lambda etcd: etcd.lock("l", ttl=5, timeout=WORDS)),
        ("name", lambda etcd: etcd.election(5)),
        ("value", lambda etcd: etcd.election("e").campaign(5, ttl=5)),
        ("ttl", lambda etcd: etcd.election("e").campaign(ttl=WORDS)),
        ("timeout", lambda etcd: etcd.election("e").leader(timeout=WORDS)),
        ("key", lambda etcd: etcd.watch(None)),
        ("timeout", lambda etcd: etcd.watch("w").next_event(timeout=WORDS)),
        ("timeout", lambda etcd: etcd.watch("w").next_batch(timeout=True)),
        ("timeout", lambda etcd: etcd.close(timeout=WORDS)),
    ],
)
def test_misuse_names_the_argument(
    argument: str, misuse: Callable[[Any], Any], connect: Callable[..., Any]
) -> None:
    with pytest.raises(InvalidArgument, match=f"^{argument}(:| must) "):
        misuse(connect(NOWHERE, timeout=0.1))


@pytest.mark.parametrize("api", [Client, AsyncClient])
@pytest.mark.parametrize("duplicate", [copy.copy, copy.deepcopy, pickle.dumps])
def test_a_client_is_not_copied(
    api: type[Client | AsyncClient], duplicate: Callable[[Any], Any]
) -> None:
    with pytest.raises(TypeError, match=r"config=client\.config"):
        duplicate(api(NOWHERE))
