"""The console as an ASGI application."""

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
    """Create the web console as an ASGI application, to mount under any path.

    The console has no login. Put it behind your application's authentication, and have your
    application check the ``Host`` header.

    Args:
        etcd: The client to use, or a function that returns the client for a request, so that each
            user has their own etcd permissions. The function may be async. It must return the same
            client for every request of a user. The console never closes these clients.
        models: The settings model of each application: a pydantic model, a dataclass or a
            TypedDict. A model labels the settings, and only values that it accepts are published.
        write: Whether to allow changes. Otherwise, the console has no route that writes.
        name: The display name of the cluster.
        production: Whether users must type ``name`` to confirm a destructive action.
        author: A function that returns the author to record in a release, given the request.
            Defaults to the client's username.

    Returns:
        A Starlette application.

    Raises:
        InvalidArgument: ``etcd`` is neither an ``AsyncClient`` nor a function.

    Example::

        app.mount("/etcd", console(etcd, models={"billing": Settings}, write=True))
    """
    if not (isinstance(etcd, AsyncClient) or callable(etcd)):
        expected = "an AsyncClient, or a function that returns one for a request"
        raise InvalidArgument(f"etcd must be {expected}; got {etcd!r}")
    config = ConsoleConfig(name, production, write, dict(models or {}))
    authenticator = GivenClients(etcd, author, Notes(notes_folder()), config.models)
    return application(Api(authenticator, config).routes())


def application(
    routes: Sequence[BaseRoute], hosts: Collection[str] | None = None, **options: Any
) -> Starlette:
    """Create an application that serves the given routes and the page's files.

    ``hosts`` are the accepted host names, or None to accept any. ``options`` go to Starlette.
    """
    files = page_files()

    async def page(request: Request) -> Response:
        if (found := files.get(request.path_params["path"] or "index.html")) is None:
            raise HTTPException(404)
        body, content_type = found
        return Response(body, headers={"content-type": content_type, "cache-control": "no-cache"})

    return Starlette(
        routes=[*routes, Route("/{path:path}", page)],
        middleware=[Middleware(Gate, hosts=hosts)],
        max_body_size=MAX_BODY_BYTES,
        **options,
    )
