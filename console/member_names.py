"""Member labels, shared so that every screen identifies a member the same way."""


def member_label(name: str, member_id: int) -> str:
    """Return the member's name verbatim, or its ID in hex if it has no name.

    A member has no name until it first starts. The ID is formatted as etcdctl prints it.
    """
    return name or f"{member_id:x}"
