"""One member: put, get, transactions, watches and leases."""

import time
from itertools import islice

from screen import show, title

from etcd_pinwheel import Client, Watch, put, version
from etcd_pinwheel.testing import LocalMember


def walk() -> str:
    started = time.monotonic()
    with LocalMember() as member:
        title(f"One member, ready after {time.monotonic() - started:.1f} s")
        with Client([member.endpoint]) as etcd:
            key_values(etcd)
            transactions(etcd)
            watches(etcd)
            leases(etcd)
    return "One client handled keys, transactions, watches and leases."


def key_values(etcd: Client) -> None:
    blue = etcd.put("color", "blue")
    show('etcd.put("color", "blue")', f"revision {blue.revision}")
    green = etcd.put("color", "green")
    show('etcd.put("color", "green")', f"revision {green.revision}")
    now = etcd.get("color")
    then = etcd.get("color", revision=blue.revision)
    assert now is not None
    assert then is not None
    show('etcd.get("color")', now.value)
    show(f'etcd.get("color", revision={blue.revision})', f"{then.value!r} (from history)")


def transactions(etcd: Client) -> None:
    for owner in ("me", "you"):
        result = etcd.txn().when(version("job") == 0).then(put("job", owner)).commit()
        show(
            f'txn: if "job" is absent, put "{owner}"',
            "succeeded" if result.succeeded else "compare failed: the key exists",
        )


def watches(etcd: Client) -> None:
    with etcd.watch("config/", prefix=True) as watch:
        etcd.put("config/size", "large")
        etcd.delete("config/size")
        show('etcd.watch("config/", prefix=True)', describe(watch, 2))


def leases(etcd: Client) -> None:
    with etcd.watch("web-1") as watch:
        with etcd.lease(ttl=5) as lease:
            etcd.put("web-1", "10.0.0.1:80", lease=lease)
            show('etcd.put("web-1", ..., lease=lease)', f"kept alive, TTL {lease.ttl} s")
        show("the lease's block ends", describe(watch, 2))


def describe(watch: Watch, count: int) -> str:
    """Wait for the next ``count`` events and name them."""
    return ", ".join(f"{each.type.name} {each.kv.key.decode()}" for each in islice(watch, count))
