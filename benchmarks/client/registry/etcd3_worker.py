"""The worker that registers and watches instances with python-etcd3 and explicit retry loops.

It runs in python-etcd3's environment. pinwheel_worker.py describes the protocol.
"""

import sys
import threading
import time

import etcd3

PER_CLIENT = 25
TTL_SECONDS = 10


class Participant:
    """An instance that keeps itself registered, or a watcher that follows a service."""

    def __init__(self, client, number, services):
        self.client = client
        self.prefix = f"services/service-{number % services}/"
        self.key = self.prefix + str(number)
        self.instances = {}

    def stay_registered(self):
        while True:
            try:
                lease = self.client.lease(TTL_SECONDS)
                self.client.put(self.key, "address", lease)
                while all(response.TTL for response in lease.refresh()):
                    time.sleep(TTL_SECONDS / 3)
            except Exception:
                time.sleep(1)

    def follow(self):
        while True:
            try:
                events, _ = self.client.watch_prefix(self.prefix)  # watch first, to miss no event
                found = self.client.get_prefix(self.prefix)
                self.instances = {meta.key: value for value, meta in found}
                for event in events:
                    if isinstance(event, etcd3.events.PutEvent):
                        self.instances[event.key] = event.value
                    else:
                        self.instances.pop(event.key, None)
            except Exception:
                time.sleep(1)


def start(function):
    threading.Thread(target=function, daemon=True).start()


def main(first, count, services, endpoints):
    hosts = [endpoint.split("//")[-1].split(":") for endpoint in endpoints]
    clients = [
        etcd3.client(hosts[each % len(hosts)][0], int(hosts[each % len(hosts)][1]), timeout=5)
        for each in range(max(count // PER_CLIENT, 1))
    ]

    def participant(number):
        return Participant(clients[number % len(clients)], number, services)

    for number in range(first, first + count):
        start(participant(number).stay_registered)
    watchers = [participant(number) for number in range(first, first + count)]
    for watcher in watchers:
        start(watcher.follow)
    expected = {"count": 0}

    def listen():
        for line in sys.stdin:
            numbers = [int(each) for each in line.split()]
            expected["count"] = numbers[0]
            for number in numbers[1:]:
                start(participant(number).stay_registered)
        expected["count"] = -1

    start(listen)
    while expected["count"] >= 0:
        current = sum(len(each.instances) == expected["count"] for each in watchers)
        empty = sum(not each.instances for each in watchers)
        print(time.time(), current, empty, flush=True)
        time.sleep(0.1)


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]), sys.argv[4:])
