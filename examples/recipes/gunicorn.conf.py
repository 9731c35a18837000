"""Service registration under gunicorn. The instance stays registered while any worker runs.

gunicorn reads this file from its working directory, so run ``gunicorn --bind :8080 shop:app`` here.
"""

import os
from typing import Any

from etcd_pinwheel import Client

workers = 2


def post_worker_init(worker: Any) -> None:
    worker.etcd = Client()
    worker.etcd.register("greeter", os.environ.get("ADDRESS", ":8080")).open()


def worker_exit(server: Any, worker: Any) -> None:
    worker.etcd.close()
