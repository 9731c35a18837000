"""An application that uses etcd at import and at exit."""

import atexit
from pathlib import Path

from etcd_pinwheel import Client

etcd = Client()
etcd.put("seed/changed", "import")
etcd.put("seed/deleted", "import")
etcd.put("seed/leased", "import", ttl=600)
etcd.queue("jobs", max_attempts=1).put("job")
cache = etcd.mirror("seed/", str).open()
settings = etcd.settings("shop", defaults={"color": "blue"}, report=False).open()
registration = etcd.register("shop", "127.0.0.1:8000", id="main", ttl=600, drain=0).open()
services = etcd.services("shop").open()
lock = etcd.lock("singleton", ttl=600).open()


@atexit.register
def finish():
    with etcd, Client() as late:
        etcd.put("exit", "served")
        Path("exit.txt").write_text(late.get("exit").text)
