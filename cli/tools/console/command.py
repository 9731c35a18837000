"""The flags and the startup of ``pinwheel console``."""

import asyncio
import logging
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any, Final

import click

from ....base.extras import install
from ....client.errors import CallError
from ....server_stub.local.errors import LocalMemberError
from ...exits import BadArguments, Failure
from ...flags import FILE, Verb, typed_connection_flags
from ...output.logs import EscapingFormatter
from ...output.output import Output
from ...server_code import server_code
from ...session import Session, with_session
from ...signals import interrupt_on_shutdown
from ..screen import wants_json
from . import browser
lazy from ....client.config import Config
lazy from ....client.endpoints import Endpoint
lazy from ....console.access.sessions import has_auth_enabled
lazy from ....console.api import ConsoleConfig
lazy from ....console.notes import Notes
lazy from ....console.notes_file import notes_folder
lazy from ....server_stub.local.cluster import LocalCluster
lazy from ..models import load_models
lazy from .server import Certificate, Server, listen
lazy from .shop.faults import periodic_faults
lazy from .shop.models import MODELS
lazy from .shop.shop import Shop

LOOPBACK: Final = "127.0.0.1"
WILDCARD_ADDRESSES: Final = frozenset({"0.0.0.0", "::"})
CLUSTER_FLAGS: Final = frozenset({"config", "discovery_srv", "endpoints"})
"""The parameters that select a cluster."""


@dataclass(frozen=True, slots=True)
class Options:
    """The flags of the command, without the connection flags."""

    write: bool
    name: str | None
    production: bool
    model: tuple[str, ...]
    demo: bool
    port: int | None
    no_browser: bool
    allowed_host: tuple[str, ...]
    listen: str | None
    https_cert: str | None
    https_key: str | None

    def check(self) -> None:
        """Raise ``BadArguments`` if the flags conflict or are incomplete."""
        if not self.listen and (self.https_cert or self.https_key):
            raise BadArguments("--https-cert and --https-key require --listen")
        if self.listen and not (self.https_cert and self.https_key):
            raise BadArguments(
                "--listen requires --https-cert and --https-key, so that passwords and data are"
                " not sent in plaintext"
            )
        if self.listen in WILDCARD_ADDRESSES and not self.allowed_host:
            raise BadArguments(
                f"--listen={self.listen} requires --allowed-host with the host name that users open"
            )
        if self.demo and self.listen:
            raise BadArguments("--demo cannot be combined with --listen, because it has no logins")
        conflicting = CLUSTER_FLAGS & typed_connection_flags(click.get_current_context())
        if self.demo and conflicting:
            flag = min(conflicting).replace("_", "-")
            raise BadArguments(f"--demo starts a local cluster; remove --{flag}")


@click.command(cls=Verb, short_help="Open the web console for a cluster.")
@click.option("--write", is_flag=True, help="Allow changes.  [default: read-only]")
@click.option("--name", metavar="NAME", help="Display name of the cluster.  [default: etcd]")
@click.option(
    "--production",
    is_flag=True,
    help="Confirm destructive actions by typing the cluster's name.",
)
@click.option(
    "--model",
    multiple=True,
    metavar="APP=MODULE:CLASS",
    help="Label and validate an application's settings with its model. Repeatable.",
)
@click.option("--demo", is_flag=True, help="Start a local cluster with a sample shop.")
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    metavar="PORT",
    help="Port to listen on. Defaults to 2378, or to a free port if that is taken.",
)
@click.option("--no-browser", is_flag=True, help="Print the URL without opening a browser.")
@click.option(
    "--allowed-host",
    multiple=True,
    metavar="NAME",
    help="Additional host name to accept, such as a proxy's. Repeatable.",
)
@click.option(
    "--listen",
    metavar="ADDRESS",
    help="Accept remote connections on this address. Requires --https-cert and --https-key.",
)
@click.option(
    "--https-cert", type=FILE, metavar="FILE", help="TLS certificate of the console, in PEM format."
)
@click.option(
    "--https-key", type=FILE, metavar="FILE", help="Private key for --https-cert, in PEM format."
)
@with_session
def console(session: Session, /, **flags: Any) -> None:
    """Open the web console for a cluster.

    The console shows settings, services, keys, locks and members, at any revision since the last
    compaction. It accepts only local connections by default. With --listen, everyone must log in as
    an etcd user.

    --model imports a pydantic model, a dataclass or a TypedDict from an installed module or from
    the current directory, as in --model billing=billing.config:Settings.
    """
    options = Options(**flags)
    options.check()
    wants_json(session.out)  # reject an unsupported format before starting anything
    _check_installed("console,server" if options.demo else "console")
    session.log()
    with interrupt_on_shutdown():
        if options.demo:
            _serve_demo(session.out, options)
        else:
            _serve_cluster(session, options)


def _check_installed(extras: str) -> None:
    """Raise ``Failure`` with the command that installs ``extras`` if a library is missing."""
    for name in ("pydantic", "starlette", "uvicorn"):
        try:
            import_module(name)
        except ModuleNotFoundError as missing:
            raise Failure(f"the console requires {name}: {install(extras)}") from missing


def _serve_cluster(session: Session, options: Options) -> None:
    """Serve the console for the cluster that the connection flags select."""
    models = load_models(options.model)
    certificate = None
    if options.https_cert and options.https_key:
        certificate = Certificate(Path(options.https_cert), Path(options.https_key))
        certificate.context()  # fails early if a file is unusable
        try:
            has_auth = asyncio.run(has_auth_enabled(session.config))
        except CallError:  # etcd is unreachable; each login repeats the check
            has_auth = True
        if not has_auth:
            raise Failure(
                "--listen requires authentication in etcd, or anyone who reaches the console would"
                " have full access; run 'pinwheel auth enable' first"
            )
    hosts = options.allowed_host
    if options.listen and options.listen not in WILDCARD_ADDRESSES:
        hosts = (*hosts, f"[{options.listen}]" if ":" in options.listen else options.listen)
    settings = ConsoleConfig(options.name or "etcd", options.production, options.write, models)
    listener = listen(options.listen or LOOPBACK, options.port)
    notes = Notes(notes_folder())
    server = Server(
        settings,
        session.config,
        notes,
        listener=listener,
        allowed_hosts=hosts,
        certificate=certificate,
    )
    _run(server, session.out, with_browser=not (options.no_browser or certificate))


def _serve_demo(out: Output, options: Options) -> None:
    """Start a local cluster with the sample shop, and serve the console for it."""
    models = load_models(options.model)
    if taken := models.keys() & MODELS.keys():
        raise BadArguments(f"--demo already has an application {min(taken)!r}; use another name")
    models.update(MODELS)
    name = options.name or "shop"
    settings = ConsoleConfig(name, options.production, may_write=True, models=models, is_demo=True)
    listener = listen(LOOPBACK, options.port)
    try:
        with (
            server_code(),
            LocalCluster(processes=True, own_groups=True) as cluster,
            periodic_faults(cluster),
        ):
            config = Config(endpoints=tuple(map(Endpoint, cluster.endpoints)))
            notes = Notes()  # not saved, because the cluster is temporary
            notes.note(revision=1)
            server = Server(
                settings, config, notes, listener=listener, allowed_hosts=options.allowed_host
            )
            _run(server, out, with_browser=not options.no_browser, workload=Shop(config))
    except LocalMemberError as error:
        raise Failure(str(error)) from None


def _run(
    server: Server,
    out: Output,
    *,
    with_browser: bool,
    workload: AbstractAsyncContextManager[object] | None = None,
) -> None:
    """Print the URL, and serve until a signal arrives. ``workload`` runs in the meantime."""
    audit_log = logging.getLogger("etcd_pinwheel.console")
    audit_log.setLevel(logging.INFO)
    audit_log.addHandler(handler := logging.StreamHandler())
    handler.setFormatter(EscapingFormatter("%(asctime)s  %(message)s", "%H:%M:%S"))
    if wants_json(out):
        out.json({"address": server.address})
    else:
        out.line(f"{server.address}\n\nPress Ctrl-C to stop the console.")

    async def serve() -> None:
        async with workload or nullcontext():
            await server.serve_until_signal()

    opens_browser = with_browser and browser.is_available()
    with browser.opened(server.address) if opens_browser else nullcontext():
        asyncio.run(serve())
