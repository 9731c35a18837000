"""Calls the store as agents do, through torch's C++, and compares it with a TCPStore.

It runs in torch's environment, with an endpoint as its argument.
"""

import gc
import sys
import threading
from datetime import timedelta
from typing import Any

import torch.distributed as dist
from torch.distributed.elastic.rendezvous import RendezvousParameters, registry


def results(store: Any) -> list[object]:
    store.set_timeout(timedelta(seconds=30))  # a TCPStore applies it to existing keys, too
    calls = [
        lambda: store.set("text", "é"),
        lambda: store.get("text"),
        lambda: store.multi_set(["a", "b"], [b"\xff", b""]),
        lambda: store.multi_get(["a", "b"]),
        lambda: (store.check(["a", "b"]), store.check(["a", "missing"])),
        lambda: (store.add("n", 2), store.add("n", -5), store.get("n")),
        lambda: (store.append("log", "a"), store.append("log", "b"), store.get("log")),
        lambda: (store.compare_set("c", "x", "y"), store.check(["c"])),
        lambda: [store.compare_set("c", *pair) for pair in (("", "1"), ("0", "2"), ("1", "2"))],
        lambda: (store.delete_key("c"), store.delete_key("c")),
        lambda: -store.num_keys() + store.add("one more", 1) + store.num_keys(),
        lambda: store.wait(["a", "b"]),
        lambda: store.wait(["a", "missing"], timedelta(seconds=0.01)),
        lambda: (store.set_timeout(timedelta(seconds=0.1)), store.get("missing")),
    ]
    found: list[object] = []
    for call in calls:
        try:
            found.append(call())
        except dist.DistStoreError:
            found.append("timed out")
    return found


def main(endpoint: str) -> None:
    assert "etcd_pinwheel.client.integrations.torchrun" in sys.modules, "torch has loaded it"
    assert "etcd_pinwheel.client.sync" not in sys.modules
    threads = set(threading.enumerate())
    parameters = RendezvousParameters("etcd-pinwheel", endpoint, "store", 1, 1, "127.0.0.1")
    handler = registry.get_rendezvous_handler(parameters)
    ours = results(handler.next_rendezvous().store)
    theirs = results(dist.PrefixStore("p", dist.TCPStore("127.0.0.1", 0, is_master=True)))
    assert ours == theirs, (ours, theirs)
    assert handler.shutdown()
    del handler
    gc.collect()
    assert set(threading.enumerate()) == threads, threading.enumerate()
    print(len(ours), "agree")


if __name__ == "__main__":
    main(sys.argv[1])
