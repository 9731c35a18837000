"""Behavior of etcd that the bundled server improves on, but that a client must handle."""

import asyncio
from contextlib import contextmanager
from unittest import mock

from etcd_pinwheel.protos.errors import PROPOSAL_DROPPED, Refused
from etcd_pinwheel.server_stub.replication.consensus import Consensus
from etcd_pinwheel.server_stub.services.authentication import Authenticator, token_in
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


def awaiting_token_indexes():
    """Make a member wait until it has applied the index in a simple token, without a limit."""
    user_of = Authenticator.user_of

    async def wait_and_identify(access, metadata, common_name):
        index = (token_in(metadata) or "").rpartition(".")[2]
        delay = 0.001
        while index.isdecimal() and access._applier.index < int(index) - 1:  # noqa: ASYNC110
            await asyncio.sleep(delay := min(2 * delay, 0.5))
        return await user_of(access, metadata, common_name)

    return mock.patch.object(Authenticator, "user_of", wait_and_identify)
