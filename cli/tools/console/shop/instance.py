"""The shop's simulated service instances."""

from typing import Any, Final

from .....client.aio.client import AsyncClient
from .data import ENV
from .models import MODELS, SmallCheckout

SERVICES: Final = {"checkout": 12, "catalog": 8, "billing": 4, "mail": 2, "search": 3}
"""The number of instances of each service."""
SMALL_INSTANCE: Final = "checkout-12"
"""The instance whose stricter model rejects some releases."""


class Instance:
    """A service instance that registers itself and follows its application's settings."""

    def __init__(self, etcd: AsyncClient, service: str, number: int) -> None:
        self.name = f"{service}-{number}"
        self._etcd = etcd
        self._service = service
        self._number = number
        self._settings: Any = None
        self._registration: Any = None

    async def start(self) -> None:
        zone = "abc"[self._number % 3]
        model = SmallCheckout if self.name == SMALL_INSTANCE else MODELS.get(self._service)
        if model is not None:
            self._settings = self._etcd.settings(
                self._service,
                model,
                env=ENV,
                instance=self.name,
                labels={"zone": zone},
                resolve=lambda name: f"the secret of {name}",
            )
            await self._settings.open()
        network = list(SERVICES).index(self._service) + 1
        self._registration = self._etcd.register(
            self._service,
            f"10.0.{network}.{self._number}:8080",
            metadata={"zone": zone, "name": self.name},
            drain=0,
        )
        await self._registration.open()

    async def stop(self) -> None:
        """Deregister gracefully and stop."""
        await self._registration.close()
        if self._settings is not None:
            await self._settings.close()

    async def crash(self) -> None:
        """Simulate a crash by revoking the lease without deregistering."""
        prefix = f"services/{self._service}/{self._registration.instance.id}/"
        for kv in await self._etcd.range(prefix, prefix=True):
            await self._etcd.leases.revoke(kv.lease)
        await self.stop()


def all_instances(etcd: AsyncClient) -> list[Instance]:
    """Create the instances of all services without starting them."""
    return [
        Instance(etcd, service, number)
        for service, count in SERVICES.items()
        for number in range(1, count + 1)
    ]
