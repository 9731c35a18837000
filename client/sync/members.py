# Generated from client/aio/members.py by client/regenerate.py: edit that file instead.
"""Cluster membership: ``client.members``."""

from __future__ import annotations

from ..core.service_base import ServiceBase
from ..methods import blocking
from ..operations import members
from .drivers.streams import SyncCore


class Members(ServiceBase[SyncCore]):
    """The members of the cluster: ``client.members``."""

    list = blocking(members.list_)
    add = blocking(members.add)
    add_learner = blocking(members.add_learner)
    promote = blocking(members.promote)
    remove = blocking(members.remove)
    update = blocking(members.update)
