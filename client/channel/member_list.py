"""A member's own view of its cluster, compared with the client's endpoints. No I/O."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple


class MemberList(NamedTuple):
    """The members that one member knows of."""

    client_urls: tuple[tuple[str, ...], ...] = ()
    """The advertised URLs of each member. Empty if the server does not reveal them."""
    is_blank: bool = False
    """Whether it is the only member and has never stored a key, like a member that was wiped."""

    def accounts_for(self, responding: Collection[str], others: Collection[str]) -> bool:
        """Return whether most of the client's endpoints can belong to this cluster.

        ``responding`` are the endpoints that have reported its ID. If none of them is advertised,
        the client uses other names for the members, and only their number can be compared.
        """
        if not self.client_urls:
            return True
        advertised = {url for member in self.client_urls for url in member}
        count = len(self.client_urls)
        if not advertised.isdisjoint(responding):
            count = min(count, len(responding) + sum(url in advertised for url in others))
        return 2 * count > len(responding) + len(others)
