"""What the doctor has seen of the cluster."""

from __future__ import annotations

import asyncio
import time
from typing import Final

from ...client.doctor.observations import Observations
from ..notes import Notes
from ..reader import Reader
from .source import Source

INTERVAL_SECONDS: Final = 15.0


class Examination(Source):
    """Has the doctor look again and again."""

    is_of_keys = False

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self.seen = Observations(())
        self.seconds = 0.0
        """When it was finished, since 1970."""

    async def follow(self) -> None:
        while True:
            self.seen = await self.etcd.examine()
            self.seconds = time.time()
            self.changed()
            await asyncio.sleep(INTERVAL_SECONDS)
