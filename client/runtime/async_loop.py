"""Access to the running asyncio event loop, with a clear error under other frameworks."""

import asyncio


def get_running_loop() -> asyncio.AbstractEventLoop:
    """Return the running event loop, or raise a RuntimeError that names the usual cause."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        raise RuntimeError(
            "AsyncClient requires a running asyncio event loop; Trio is not supported, "
            "so call a blocking Client through trio.to_thread.run_sync() there"
        ) from None
