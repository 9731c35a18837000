"""Lingering close, which lets the client receive the last message."""

import asyncio


def linger(transport: asyncio.Transport, seconds: float) -> asyncio.TimerHandle:
    """Half-close after the pending output, and abort if the client does not close in time.

    Closing a socket with unread input resets the connection, and the client may lose the last data
    written. The protocol must therefore keep reading and discarding input. TLS cannot half-close.
    """
    if transport.can_write_eof():
        transport.resume_reading()
        try:
            transport.write_eof()
        except OSError:  # the client has closed, and asyncio has not noticed yet
            transport.abort()
    else:
        transport.close()
    return asyncio.get_running_loop().call_later(seconds, transport.abort)
