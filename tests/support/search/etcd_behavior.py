"""Behavior of etcd that the bundled server improves on, but that a client must handle."""

from contextlib import contextmanager
from unittest import mock

from etcd_pinwheel.protos.errors import PROPOSAL_DROPPED, Refused
from etcd_pinwheel.server_stub.replication.consensus import Consensus
from etcd_pinwheel.server_stub.services.proposals import Proposals


@contextmanager
def dropping_proposals():
    """Make a leader reject direct proposals during a transfer, and ignore forwarded ones."""
    register = Proposals._register

    def reject_or_register(proposals, request):
        if proposals._raft.transferee:
            raise Refused(PROPOSAL_DROPPED)
        return register(proposals, request)

    with (
        mock.patch.object(Proposals, "_register", reject_or_register),
        mock.patch.object(Consensus, "_is_between_leaders", False),
    ):
        yield
