"""Reads the flags of ``pinwheel console``."""

from __future__ import annotations

import asyncio
import logging
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from ....client.errors import CallError
from ....extras import install
from ....server_stub.local.errors import LocalMemberError
from ...exits import BadArguments, Failure
from ...flags import FILE, Verb, connection_flags_in
from ...output.logs import EscapingFormatter
from ...output.output import Output
from ...server_code import server_code
from ...session import Session, with_session
from ...signals import ended_by_signals
from ..screen import wants_json
from . import browser

if TYPE_CHECKING:
    from .server import Server

HERE: Final = "127.0.0.1"
EVERYWHERE: Final = frozenset({"0.0.0.0", "::"})
"""Addresses that stand for all of a machine's."""

CLUSTERS: Final = frozenset({"config", "discovery-srv", "endpoints"})
"""Flags that name a cluster."""


@dataclass(frozen=True, slots=True)
class Options:
    """The command's own flags."""

    write: bool
    name: str | None
    production: bool
    demo: bool
    port: int | None
    no_browser: bool
    allowed_host: tuple[str, ...]
    listen: str | None
    https_cert: str | None
    https_key: str | None

    def check(self) -> None:
        """Raise BadArguments if they do not fit together."""
        if not self.listen and (self.https_cert or self.https_key):
            raise BadArguments("--https-cert and --https-key are for other machines: add --listen")
        if self.listen and not (self.https_cert and self.https_key):
            raise BadArguments(
                "--listen: passwords and settings travel to other machines only with TLS:"
                " --https-cert and --https-key are needed"
            )
        if self.listen in EVERYWHERE and not self.allowed_host:
            raise BadArguments(
                f"--listen {self.listen}: the name in the browsers is needed, too: --allowed-host"
            )
        if self.demo and self.listen:
            raise BadArguments("--demo is for this machine: it has no users")
        given = connection_flags_in(click.get_current_context())
        if self.demo and (of_another := next(filter(CLUSTERS.__contains__, given), None)):
            raise BadArguments(f"--demo has a cluster of its own: leave out --{of_another}")


@click.command(cls=Verb, short_help="Show a cluster in the browser, at any moment.")
@click.option("--write", is_flag=True, help="Let people change things, not only look.")
@click.option("--name", help="What the cluster is called.  [etcd]")
@click.option("--production", is_flag=True, help="Have its name typed before a deletion.")
@click.option("--demo", is_flag=True, help="Show a shop, on a local cluster of its own.")
@click.option("--port", type=click.IntRange(0, 65535), help="[2378, or a free one]")
@click.option("--no-browser", is_flag=True, help="Only print the address.")
@click.option("--allowed-host", multiple=True, metavar="NAME", help="Another name to answer for.")
@click.option("--listen", metavar="ADDRESS", help="Serve other machines, too. It needs TLS:")
@click.option("--https-cert", type=FILE, help="the console's certificate, a PEM file,")
@click.option("--https-key", type=FILE, help="and its key.")
@with_session
def console(session: Session, /, **flags: Any) -> None:
    """Show settings, services, keys, locks and members in the browser.

    The line of time below them leads to any earlier moment. Ctrl-C ends the console. On other
    machines everybody logs in, with an own user of etcd.
    """
    options = Options(**flags)
    options.check()
    wants_json(session.out)  # or else refuse the format before anything starts
    _check_installed("pydantic", "starlette", "uvicorn")
    session.log()
    with ended_by_signals():
        if options.demo:
            _show_shop(session.out, options)
        else:
            _show_cluster(session, options)


def _check_installed(*modules: str) -> None:
    """Raise Failure if the console cannot run without more packages."""
    for name in modules:
        try:
            import_module(name)
        except ModuleNotFoundError as missing:
            raise Failure(f"{name} is missing: {install('console')}") from missing


def _show_cluster(session: Session, options: Options) -> None:
    """Serve the cluster that the flags about the connection name."""
    from ....console.access.sessions import asks_for_users
    from ....console.api import Place
    from ....console.notes import Notes
    from ....console.notes_file import notes_folder
    from .server import Certificate, Server, listening

    certificate = None
    if options.https_cert and options.https_key:
        certificate = Certificate(Path(options.https_cert), Path(options.https_key))
        certificate.context()  # fails early if a file is unusable
        try:
            has_users = asyncio.run(asks_for_users(session.config))
        except CallError:  # etcd is away; each login asks again
            has_users = True
        if not has_users:
            raise Failure(
                "this etcd has no authentication, so everybody who reaches the console could do"
                " everything. Other machines may reach it after: pinwheel auth enable"
            )
    names = options.allowed_host
    if options.listen and options.listen not in EVERYWHERE:
        names = (*names, f"[{options.listen}]" if ":" in options.listen else options.listen)
    place = Place(options.name or "etcd", options.production, options.write, {})
    at = listening(options.listen or HERE, options.port)
    notes = Notes(notes_folder())
    server = Server(place, session.config, notes, at=at, names=names, certificate=certificate)
    _run(server, session.out, with_browser=not (options.no_browser or certificate))


def _show_shop(out: Output, options: Options) -> None:
    """Start a cluster and a shop, and serve them."""
    from ....client.config import Config
    from ....client.endpoints import Endpoint
    from ....console.api import Place
    from ....console.notes import Notes
    from ....server_stub.local.cluster import LocalCluster
    from .server import Server, listening
    from .shop.breakdowns import breakdowns
    from .shop.models import MODELS
    from .shop.shop import Shop

    place = Place(options.name or "shop", options.production, may_write=True, models=MODELS)
    at = listening(HERE, options.port)
    try:
        with (
            server_code(),
            LocalCluster(processes=True, own_groups=True) as cluster,
            breakdowns(cluster),
        ):
            config = Config(endpoints=tuple(map(Endpoint, cluster.endpoints)))
            notes = Notes()  # in no file: the shop is gone afterwards
            notes.note(revision=1)
            server = Server(place, config, notes, at=at, names=options.allowed_host)
            _run(server, out, with_browser=not options.no_browser, beside=Shop(config))
    except LocalMemberError as error:
        raise Failure(str(error)) from None


def _run(
    server: Server,
    out: Output,
    *,
    with_browser: bool,
    beside: AbstractAsyncContextManager[object] | None = None,
) -> None:
    """Say where the console is, and serve it until a signal ends it."""
    writes = logging.getLogger("etcd_pinwheel.console")
    writes.setLevel(logging.INFO)
    writes.addHandler(handler := logging.StreamHandler())
    handler.setFormatter(EscapingFormatter("%(asctime)s  %(message)s", "%H:%M:%S"))
    if wants_json(out):
        out.json({"address": server.address})
    else:
        out.line(f"{server.address}\n\nCtrl-C ends the console.")

    async def serve() -> None:
        async with beside or nullcontext():
            await server.serve_until_signal()

    with browser.opened(server.address) if with_browser and browser.is_there() else nullcontext():
        asyncio.run(serve())
