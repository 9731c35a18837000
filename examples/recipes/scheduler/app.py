"""An ASGI application with a scheduler. Run ``uvicorn app:app --workers 4`` here."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

from jobs import run_scheduler
from starlette.applications import Starlette

from etcd_pinwheel import Client


@asynccontextmanager
async def lifespan(app: Starlette) -> AsyncIterator[None]:
    with Client() as etcd, etcd.election("scheduler").run(partial(run_scheduler, etcd)):
        yield


app = Starlette(lifespan=lifespan)
