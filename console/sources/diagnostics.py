"""The doctor's observations of the cluster."""

import asyncio
import time
from typing import Final

from ...client.doctor.observations import Observations
from ..notes import Notes
from ..reader import Reader
from .source import Source

INTERVAL_SECONDS: Final = 15.0


class Diagnostics(Source):
    """A periodic run of the checks behind ``pinwheel doctor``."""

    is_of_keys = False

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self.observations = Observations(())
        self.finished_at = 0.0
        """The Unix time at which the last run finished."""

    async def follow(self) -> None:
        while True:
            self.observations = await self.etcd.examine()
            self.finished_at = time.time()
            self.changed()
            await asyncio.sleep(INTERVAL_SECONDS)
