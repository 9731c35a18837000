"""A program that uses recipes on command, so that a test can mix processes of several releases.

It must use only the API of the last release. Each line of input is a JSON call of a method of
``Commands``, which runs on its own thread. Each line of output is the outcome of a call.
"""

import json
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass

import etcd_pinwheel
from etcd_pinwheel import Client

TTL = 600
"""Longer than any test, so that an expiring lease cannot hide a waiter that missed its turn."""
WORK_SECONDS = 0.005


@dataclass
class Pool:
    size: int


class Commands:
    def __init__(self):
        self._endpoint, self._clients, self._held = "", [], {}

    def version(self):
        return etcd_pinwheel.__version__

    def connect(self, endpoint):
        self._endpoint = endpoint
        self._etcd = self._new_client()

    def disconnect(self):
        """Close all clients, which ends the calls that still wait."""
        self._held.clear()
        while self._clients:
            self._clients.pop().close()

    def _new_client(self):
        self._clients.append(etcd := Client(self._endpoint, timeout=30))
        return etcd

    # Job queues

    def put(self, value, **options):
        return self._etcd.queue("jobs").put(value, **options)

    def take(self, name, *, failed=False, **rules):
        queue = self._etcd.queue("jobs", **rules)
        lease = self._etcd.lease(TTL).open()
        self._held[name] = job = (queue.failed if failed else queue).take(lease=lease).open()
        described = ("id", "text", "attempts", "failed_after", "last_error")
        return {"lease": lease.id} | {field: getattr(job, field) for field in described}

    def end_job(self, name, method, **options):
        getattr(self._held.pop(name), method)(**options)

    def raise_in_job(self, name, message):
        self._held.pop(name).__exit__(OSError, OSError(message), None)

    def work(self, *, meet=0):
        """Run jobs until the client closes, and record each attempt as a key under ``attempts/``.

        A job fails until the attempt that its payload names. With ``meet``, the first job lasts
        until workers of that many releases have one, so that no release can do all the work.
        """
        etcd = self._new_client()
        queue, lease = etcd.queue("jobs", retry_delay=0.02), etcd.lease(TTL).open()
        while True:
            with suppress(ConnectionError), queue.take(lease=lease) as job:
                attempt = {"job": job.id, "attempt": job.attempts, "release": self.version()}
                etcd.put(f"attempts/{job.fence}-{job.id}", json.dumps(attempt))
                if meet:
                    etcd.put(f"met/{self.version()}", "")
                    with etcd.mirror("met/") as met:
                        met.wait_for(lambda _, meet=meet: len(met) == meet)
                    meet = 0
                time.sleep(WORK_SECONDS)
                if job.attempts < job.json()["attempts"]:
                    raise ConnectionError("try again")

    # Semaphores and barriers

    def acquire(self, name, slots):
        self._held[name] = self._new_client().semaphore("slots", slots, ttl=TTL).open()

    def release(self, name):
        self._held.pop(name).release()

    def use_semaphore(self, slots, turns):
        """Return a range of revisions for each turn, during which this client held a slot."""
        etcd = self._new_client()
        return [self._stay_in(etcd, etcd.semaphore("slots", slots, ttl=TTL)) for _ in range(turns)]

    def hold_barrier(self):
        return self._etcd.barrier("gate").hold()

    def release_barrier(self):
        self._etcd.barrier("gate").release()

    def wait_at_barrier(self):
        self._etcd.barrier("gate").wait()

    def enter(self, name, count):
        self._held[name] = self._new_client().double_barrier("round", count, ttl=TTL).enter()

    def leave(self, name):
        self._held.pop(name).leave()

    def use_double_barrier(self, count):
        """Return a range of revisions during which this client was inside."""
        etcd = self._new_client()
        return self._stay_in(etcd, etcd.double_barrier("round", count, ttl=TTL))

    def _stay_in(self, etcd, block):
        with block:
            first = etcd.put("clock", "").revision
            time.sleep(WORK_SECONDS)
            return first, etcd.put("clock", "").revision

    # Counters

    def add(self, threads, times):
        """Add 1 from several threads of one client, and return all results."""
        counter = self._etcd.counter("total")
        with ThreadPoolExecutor(threads) as pool:
            return list(pool.map(lambda _: counter.add(1), range(threads * times)))

    # Dynamic configuration

    def start_instance(self, name, app, **options):
        self._held[name] = self._etcd.settings(
            app, Pool, env="prod", instance=name, **options
        ).open()

    def size_of(self, name):
        return self._held[name].current.size

    def manage(self, method, *arguments, **options):
        getattr(self._etcd.releases("shop", env="prod"), method)(*arguments, **options)

    def history(self):
        return [each.number for each in self._etcd.releases("shop", env="prod").history(limit=3)]


def main():
    commands, output = Commands(), threading.Lock()

    def run(number, method, arguments, options):
        try:
            outcome = [number, getattr(commands, method)(*arguments, **options), None]
        except Exception as error:
            outcome = [number, None, f"{type(error).__name__}: {error}"]
        with output:
            print(json.dumps(outcome), flush=True)

    for line in sys.stdin:
        threading.Thread(target=run, args=json.loads(line), daemon=True).start()


if __name__ == "__main__":
    main()
