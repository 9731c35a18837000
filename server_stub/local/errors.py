"""The base exception of local members and clusters."""

from __future__ import annotations


class LocalMemberError(Exception):
    """A local member or cluster was misconfigured, or failed to start, stop or respond.

    If a member process failed, the message includes the end of its output.
    """
