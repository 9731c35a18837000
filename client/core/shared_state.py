"""The state of a client that its namespaces, views and recipes can change."""

from collections.abc import Callable
from typing import Any

from ...base.ordered_set import OrderedSet
from ..errors import ClientClosed
lazy from .claim_checks import ClaimChecks


class SharedState:
    """The leases and claims that a client holds, and the progress of its closing."""

    def __init__(self) -> None:
        self.client: Callable[[], object] = lambda: None
        """A weak reference to the client, which closes when it is collected."""
        self.load_unary: Callable[[], None] = lambda: None
        """Imports the services that the client's unary calls need during interpreter shutdown."""
        self.claims: dict[bytes, Any] = {}
        """The locks and candidacies that may have a key, by its full key."""
        self.leases: OrderedSet[Any] = OrderedSet()
        """The keepers of the leases that this client has granted and not revoked."""
        self.holds: OrderedSet[Any] = OrderedSet()
        """The application's uses of claims, which closing must stop and wait for."""
        self.claim_checks: ClaimChecks | None = None
        self.singletons: dict[type, Any] = {}
        """The objects of which the recipes need one per client, by class."""
        self.close_call: Any = None
        """The first ``close`` that found a holder at work."""
        self.is_signaled = False
        """Whether the signal of ``close_on_signal`` has arrived. Closing begins later."""
        self.closing: ClientClosed | None = None
        """The error that ends the streams. The channel stays open longer, for the releases."""

    def singleton[T](self, kind: type[T], create: Callable[[], T]) -> T:
        """Return the client's object of a class, and create it on first use."""
        if kind not in self.singletons:
            self.singletons.setdefault(kind, create())  # two threads both use the first
        found: T = self.singletons[kind]
        return found

    def check_not_closing(self) -> None:
        """Raise ClientClosed once closing has begun, although unary calls still work."""
        if closing := self.closing:
            raise ClientClosed(*closing.args)
