"""A web service that registers itself. Run ``uvicorn web_service:app --port 8080``."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import PlainTextResponse
from starlette.routing import Route

from etcd_pinwheel import AsyncClient

ADDRESS = os.environ.get("ADDRESS", ":8080")  # an empty host means this machine's address


@asynccontextmanager
async def registered(app: Starlette) -> AsyncIterator[None]:
    async with AsyncClient() as etcd, etcd.register("greeter", ADDRESS):
        yield


async def greet(request: Request) -> PlainTextResponse:
    return PlainTextResponse("hello")


app = Starlette(routes=[Route("/", greet)], lifespan=registered)
