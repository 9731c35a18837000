"""The server as a process, with logging, signal handling and systemd notification."""

import asyncio
import gc
import logging
import os
import signal
import socket
import sys
from contextlib import suppress
from typing import Final

from ..base.environment import unix_family
from ..base.text.escaping import escape_line
from .apply.requests import UnknownRequest
from .auth.jwt_tokens import TokenKeyError
from .cluster.standalone import NotAMember
from .config import Settings
from .config.startup_log import start_line
from .logs import configure
from .member.joining import JoinRefused
from .member.lifecycle import CannotListen, MemberRemoved
from .race import completes
from .raft.core import LogLost
from .server import GRACE_SECONDS, Server, StartError
from .services.corruption import DataInconsistent
from .storage.backend import BackendError
from .storage.data_dir import DataDirError
from .storage.snapshot import SnapshotFailed
from .storage.wal import EntryLost, WalCorrupt, WalFailed
from .storage.wal_reader import WAL_RECOVERY
from .system import new_event_loop, on_stop_signal, raise_open_file_limit
from .tls import TlsError
from .version import SERVER_VERSION

log = logging.getLogger(__name__)

FORCED_EXIT_CODE: Final = 1
GC_THRESHOLD: Final = 10_000
"""Net allocations between garbage collections. Python's default is so low that each batch of
requests starts a collection, which finds only objects that are still in use."""

_CONFIG_ERRORS: Final = (StartError, CannotListen, TlsError, TokenKeyError)
_DISK_ERRORS: Final = (DataDirError, WalCorrupt, WalFailed, BackendError, SnapshotFailed)
_CLUSTER_ERRORS: Final = (JoinRefused, MemberRemoved, NotAMember, DataInconsistent, UnknownRequest)
_WAL_ERRORS: Final = (EntryLost, LogLost)
EXPECTED_ERRORS: Final = (*_CONFIG_ERRORS, *_DISK_ERRORS, *_WAL_ERRORS, *_CLUSTER_ERRORS)
"""Errors that are not bugs. They are logged on one line, without a traceback."""


def run(settings: Settings) -> bool:
    """Run the server until it is stopped. Return False if it fails to start or fails later."""
    try:
        configure(
            settings.log_level,
            settings.log_format,
            settings.log_outputs,
            file_bytes=settings.log_file_bytes,
            backups=settings.log_backups,
        )
    except OSError as error:
        message = f"cannot write logs to {error.filename}: {error.strerror}"
        print(escape_line(message), file=sys.stderr)
        return False
    raise_open_file_limit()
    try:
        with asyncio.Runner(loop_factory=new_event_loop) as runner:
            runner.run(serve(settings))
    except _WAL_ERRORS as error:
        log.critical("%s. %s", error, WAL_RECOVERY)
        return False
    except EXPECTED_ERRORS as error:
        log.critical("%s", error)
        return False
    except Exception:
        log.critical("stopped by an internal error", exc_info=True)
        return False
    return True


async def serve(settings: Settings) -> None:
    """Run a server until SIGTERM or SIGINT, or until its member is removed from the cluster.

    This returns once everything is closed. It raises the errors of ``Server.start`` and any error
    that stops the member, such as a disk failure.
    """
    stop = _stop_on_signals()
    for notice in settings.notices:
        log.warning("%s", notice)
    log.info(
        "starting an etcd server",
        extra={"more": {"etcd-version": SERVER_VERSION, **start_line(settings)}},
    )
    server = Server(settings)
    if await completes(server.start(), before=stop.wait()):
        gc.freeze()  # keeps the garbage collector from scanning a large index
        gc.set_threshold(GC_THRESHOLD)
        urls = [url.text for url in settings.listen_client_urls]
        log.info("ready to serve client requests", extra={"urls": urls})
        _log_security(settings)
        notify_init_daemon("READY=1")
        grace_seconds = 0.0
        try:
            await completes(server.failed(), before=stop.wait())
            grace_seconds = GRACE_SECONDS
        finally:
            log.info("closing etcd server", extra={"more": _identity(settings)})
            await server.stop(grace_seconds)
    log.info("closed etcd server", extra={"more": _identity(settings)})


def _identity(settings: Settings) -> dict[str, object]:
    return {
        "name": settings.name,
        "data-dir": str(settings.data_dir),
        "advertise-peer-urls": settings.initial_advertise_peer_urls,
        "advertise-client-urls": settings.advertise_client_urls,
    }


def _log_security(settings: Settings) -> None:
    for url in settings.listen_client_urls:
        if url.is_secure:
            log.info("serving client traffic securely", extra={"address": url.text})
        else:
            text = "serving client traffic insecurely; this is strongly discouraged!"
            log.info(text, extra={"address": url.text})


def notify_init_daemon(state: str) -> None:
    """Send a state to systemd if this process is a ``Type=notify`` service."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if address:
        with suppress(OSError), socket.socket(unix_family(), socket.SOCK_DGRAM) as notify:
            notify.sendto(state.encode(), address.replace("@", "\0", 1))


def _stop_on_signals() -> asyncio.Event:
    """Return an event that the first SIGTERM or SIGINT sets. A second signal exits immediately."""
    stop = asyncio.Event()

    def stop_at(number: signal.Signals) -> None:
        if stop.is_set():
            log.warning(
                "received a second signal; exiting immediately", extra={"signal": number.name}
            )
            os._exit(FORCED_EXIT_CODE)
        log.info("received signal; shutting down", extra={"signal": number.name})
        stop.set()

    on_stop_signal(stop_at)
    return stop
