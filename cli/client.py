"""The whole client, for commands that hold, follow or copy something."""

from __future__ import annotations

from functools import partial

from ..client.interceptors.refusal import run_checked
from ..client.methods import blocking, streaming
from ..client.streams.watch import watch
from ..client.sync.client import Client
from .api import send
from .limits import check_size
from .watching import ResponseWatch


class EtcdClient(Client):
    """A client that also sends and returns the API's own messages."""

    request = blocking(send)
    watch_responses = streaming(watch, ResponseWatch)

    def limit_requests(self, most_bytes: int) -> None:
        """Raise Failure in place of sending a larger request; what opens a watch is not checked."""
        check = partial(check_size, most_bytes)
        self._core.run = partial(run_checked, self._core.run, check)
