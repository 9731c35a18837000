"""The console as an application."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final

from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.middleware import Middleware
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import BaseRoute, Route

from ..client.aio.client import AsyncClient
from ..client.errors import InvalidArgument
from .access.gate import Gate
from .access.given_clients import ClientOf, GivenClients
from .api import Api, ConsoleConfig
from .notes import Notes
from .notes_file import notes_folder
from .page_files import page_files

MAX_BODY_BYTES: Final = 8 << 20


def console(
    etcd: AsyncClient | ClientOf,
    *,
    models: Mapping[str, type[Any]] | None = None,
    write: bool = False,
    name: str = "etcd",
    production: bool = False,
    author: Callable[[Request], str] | None = None,
) -> Starlette:
    """Return the console as an ASGI application, to be mounted in a program of your own.

    ``app.mount("/etcd", console(etcd))`` puts it behind the sign-on of that program, which decides
    who may open it. It works under any path.

    ``etcd``: the client that it uses; or a function that returns the client for a request, always
    the same one for the same person, so that everybody has their own rights. ``models``: the
    programs' models of their settings, by application, so that only what fits them is published.
    ``write``: whether anything can be changed. ``name``: what the cluster is called. If it is in
    ``production``, its name has to be typed before something is deleted. ``author``: a function
    that returns who publishes settings, from the request; None: the client's user.
    """
    if not (isinstance(etcd, AsyncClient) or callable(etcd)):
        wanted = "an AsyncClient is needed, or a function that returns one for a request"
        raise InvalidArgument(f"etcd: {wanted}, not {etcd!r}")
    place = ConsoleConfig(name, production, write, dict(models or {}))
    authenticator = GivenClients(etcd, author, Notes(notes_folder()), place.models)
    return application(Api(authenticator, place).routes())


def application(
    routes: Sequence[BaseRoute], hosts: Collection[str] | None = None, **more: Any
) -> Starlette:
    """Return an application with these routes, and the page.

    ``hosts``: the only names that it answers for; None: any. ``more``: arguments of Starlette.
    """
    files = page_files()

    async def page(request: Request) -> Response:
        if (found := files.get(request.path_params["path"] or "index.html")) is None:
            raise HTTPException(404)
        body, kind = found
        return Response(body, headers={"content-type": kind, "cache-control": "no-cache"})

    return Starlette(
        routes=[*routes, Route("/{path:path}", page)],
        middleware=[Middleware(Gate, hosts=hosts)],
        max_body_size=MAX_BODY_BYTES,
        **more,
    )
