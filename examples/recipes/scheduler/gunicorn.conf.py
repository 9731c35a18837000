"""A scheduler for any WSGI application. Run ``gunicorn --workers 4 shop:app`` here."""

from functools import partial
from typing import Any


def post_worker_init(worker: Any) -> None:
    from jobs import run_scheduler  # imported in the worker, so that a reload picks up new code

    from etcd_pinwheel import Client

    worker.etcd = etcd = Client()
    worker.scheduler = etcd.election("scheduler").run(partial(run_scheduler, etcd)).open()


def worker_exit(server: Any, worker: Any) -> None:
    if hasattr(worker, "scheduler"):  # the worker may have failed to start
        worker.scheduler.close()
        worker.etcd.close()
