"""Periodic member failures in the demo cluster."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from random import Random
from typing import Final

from .....server_stub.local.cluster import LocalCluster
from .....server_stub.local.process_member import LocalMember

INITIAL_DELAY_SECONDS: Final = 25.0
INTERVAL_SECONDS: Final = 60.0
DOWN_SECONDS: Final = 12.0


@contextmanager
def periodic_faults(cluster: LocalCluster, seed: int = 0) -> Iterator[None]:
    """Pause or kill one random member at a time while the block runs.

    ``LocalCluster`` is not thread-safe, so the block may use only its endpoints.
    """
    stopped = threading.Event()
    thread = threading.Thread(
        target=_inject, args=(cluster, Random(seed), stopped), name="demo-faults"
    )
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join()


def _inject(cluster: LocalCluster, random: Random, stopped: threading.Event) -> None:
    delay = INITIAL_DELAY_SECONDS
    while not stopped.wait(delay):
        member = random.choice(cluster.members)
        assert isinstance(member, LocalMember)
        if random.random() < 0.5:  # the member hangs, and lags when it resumes
            member.pause()
            stopped.wait(DOWN_SECONDS)
            member.resume()
        else:
            member.kill()
            if not stopped.wait(DOWN_SECONDS):
                member.start()
        delay = INTERVAL_SECONDS
