"""A thread pool for querying several members concurrently."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager


@contextmanager
def threads(max_workers: int) -> Iterator[ThreadPoolExecutor]:
    """Yield a thread pool. Ctrl-C exits the block immediately, even if a member hangs."""
    pool = ThreadPoolExecutor(max_workers)
    try:
        yield pool
    except BaseException:
        pool.shutdown(wait=False, cancel_futures=True)  # closing the client aborts running calls
        raise
    pool.shutdown()
