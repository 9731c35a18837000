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
from .access.authorization import Authorization, Authorize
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
    authorize: Authorize | None = None,
    models: Mapping[str, type[Any]] | None = None,
    write: bool = False,
    name: str = "etcd",
    production: bool = False,
    author: Callable[[Request], str] | None = None,
) -> Starlette:
    """Create the web console as an ASGI application, to mount under any path.

    The console has no login of its own. ``authorize`` connects it to your application's.

    Args:
        etcd: The client to use, or a function that returns the client for a request, so that each
            user has their own etcd permissions. The function may be async. It must return the same
            client for every request of a user. The console never closes these clients.
        authorize: Required. A function that returns True if a request may use the console, and
            False to reject it with status 403. It may be async, and may raise Starlette's
            ``HTTPException``, for example to redirect to a login page.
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
        InvalidArgument: ``etcd`` is neither an ``AsyncClient`` nor a function, or ``authorize`` is
            missing or not a function.

    Example::

        def is_admin(request):
            return "admin" in request.auth.scopes

        app.mount("/etcd", console(etcd, authorize=is_admin, write=True))
    """
    if not (isinstance(etcd, AsyncClient) or callable(etcd)):
        expected = "an AsyncClient, or a function that returns one for a request"
        raise InvalidArgument(f"etcd must be {expected}; got {etcd!r}")
    if not callable(authorize):
        raise InvalidArgument(
            "authorize must be a function that returns whether a request may use the console,"
            f" which has no login; got {authorize!r}. If everyone who can reach it may see all keys"
            " that its client can read, pass authorize=lambda request: True"
        )
    config = ConsoleConfig(name, production, write, dict(models or {}))
    authenticator = GivenClients(etcd, author, Notes(notes_folder()), config.models)
    authorization = Middleware(Authorization, authorize=authorize)
    return application(Api(authenticator, config).routes(), middleware=[authorization])


def application(
    routes: Sequence[BaseRoute],
    hosts: Collection[str] | None = None,
    middleware: Sequence[Middleware] = (),
    **options: Any,
) -> Starlette:
    """Create an application that serves the given routes and the page's files.

    ``hosts`` are the accepted host names, or None to accept any. ``middleware`` runs behind the
    gate, so its responses get the security headers. ``options`` go to Starlette.
    """
    files = page_files()

    async def page(request: Request) -> Response:
        if (found := files.get(request.path_params["path"] or "index.html")) is None:
            raise HTTPException(404)
        body, content_type = found
        return Response(body, headers={"content-type": content_type, "cache-control": "no-cache"})

    return Starlette(
        routes=[*routes, Route("/{path:path}", page)],
        middleware=[Middleware(Gate, hosts=hosts), *middleware],
        max_body_size=MAX_BODY_BYTES,
        **options,
    )
