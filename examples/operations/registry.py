"""Service discovery: print the changes in etcd as instances register, deregister and crash.

Set ETCD_PINWHEEL_ENDPOINTS if etcd is not on this machine.
"""

import subprocess
import sys

from etcd_pinwheel import Client

INSTANCE = """
from etcd_pinwheel import Client
with Client() as etcd, etcd.register("web", "10.0.0.8:80", ttl=2):
    input()
"""

with Client() as etcd, etcd.watch("services/web/", prefix=True) as watch:
    changes = iter(watch)

    def show_next_change() -> None:
        event = next(changes)
        print(event.type.value, event.key.decode(), event.value.decode())

    print("An instance registers and deregisters:")
    with etcd.register("web", "10.0.0.7:80", ttl=10, drain=0):
        show_next_change()
    show_next_change()
    show_next_change()

    print("An instance registers and is killed:")
    with subprocess.Popen([sys.executable, "-c", INSTANCE], stdin=subprocess.PIPE) as instance:
        show_next_change()
        instance.kill()
    show_next_change()
