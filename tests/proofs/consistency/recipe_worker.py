"""A worker process for the tests of recipes: works until it is killed, or its input ends.

What it does is written to etcd under a condition that only holds while it may do it, so that the
store's history shows who did what when.
"""

import os
import sys
import threading

from etcd_pinwheel import Client, EtcdError, put

ME = str(os.getpid())


def lock(etcd: Client) -> None:
    """Write to a shared key three times while holding a lock."""
    with etcd.lock("door", ttl=5, timeout=5) as held:
        for _ in range(3):
            write = put("history", f"{held.fence} {ME}")
            etcd.txn().when(held.condition).then(write).commit(timeout=5)


def queue(etcd: Client) -> None:
    """Do a job, and say so."""
    with etcd.queue("jobs").take(ttl=5, worker=ME, timeout=5) as job:
        effect = put(f"effects/{job.id}/{job.fence}", ME)
        etcd.txn().when(job.condition).then(effect).commit(timeout=30, retry="exactly_once")


def main() -> None:
    work = {"lock": lock, "queue": queue}[sys.argv[1]]
    ended = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), ended.set()), daemon=True).start()
    with Client(sys.argv[2:], timeout=5) as etcd:
        while not ended.is_set():
            try:
                work(etcd)
            except EtcdError:  # an outage, a lost lock, or nothing to do
                continue


if __name__ == "__main__":
    main()
