"""Local etcd members and clusters for tests.

::

    from etcd_pinwheel import Client
    from etcd_pinwheel.testing import LocalMember

    with LocalMember() as member, Client(member.endpoint) as etcd:
        etcd.put("k", "v")
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from .lazy import lazy_attributes

if TYPE_CHECKING:
    from .server_stub.local import (
        AnyMember,
        CallFailed,
        FaultProxy,
        InProcessMember,
        LocalCluster,
        LocalMember,
        LocalMemberError,
        MemberStatus,
        ReservedPorts,
    )

__all__ = [
    "AnyMember",
    "CallFailed",
    "FaultProxy",
    "InProcessMember",
    "LocalCluster",
    "LocalMember",
    "LocalMemberError",
    "MemberStatus",
    "ReservedPorts",
]

_HOMES = dict.fromkeys(__all__, ".server_stub.local")

if not TYPE_CHECKING:
    __getattr__, __dir__ = lazy_attributes(__name__, _HOMES)
