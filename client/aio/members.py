"""Cluster membership: ``client.members``."""

from __future__ import annotations

from ..core.service_base import ServiceBase
from ..methods import awaiting
from ..operations import members
from .drivers.streams import AsyncCore


class AsyncMembers(ServiceBase[AsyncCore]):
    """The members of the cluster: ``client.members``."""

    list = awaiting(members.list_)
    add = awaiting(members.add)
    add_learner = awaiting(members.add_learner)
    promote = awaiting(members.promote)
    remove = awaiting(members.remove)
    update = awaiting(members.update)
