"""The base exception of local members and clusters."""


class LocalMemberError(Exception):
    """A local member or cluster was misconfigured, or failed to start, stop or respond.

    If a member process failed, the message includes the end of its output.
    """
