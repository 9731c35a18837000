"""The error for a write to a hung member."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

import pytest

from etcd_pinwheel import TimedOut
from etcd_pinwheel.client.error_handler.classification import MAY_HAVE_BEEN_APPLIED
from etcd_pinwheel.server_stub.local import LocalMember


@pytest.mark.timing
@pytest.mark.process
def test_a_write_to_a_member_that_hangs(
    own_server: LocalMember,
    connect: Callable[..., Any],
    paused: Callable[[LocalMember], AbstractContextManager[None]],
) -> None:
    etcd = connect([own_server.endpoint])
    etcd.put("price", "1")
    with paused(own_server), pytest.raises(TimedOut, match=MAY_HAVE_BEEN_APPLIED):
        etcd.put("price", "2", timeout=0.2)
