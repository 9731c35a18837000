"""A program that runs in a private mount namespace, where the test controls /etc/hosts.

The arguments are the client API and the addresses of two members. The test checks the output.
"""

import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from etcd_pinwheel import AsyncClient, Client
from tests.support.client.blocking import Blocked, LoopThread

from .forwarder import Forwarder

NAME = "etcd.test"
WAIT_SECONDS = 20.0


def point_to(*addresses: str) -> None:
    lines = ["127.0.0.1 localhost", *(f"{address} {NAME}" for address in addresses), ""]
    Path("/etc/hosts").write_text("\n".join(lines))


def member_of(client, endpoint):
    return client.maintenance.status(endpoint).header.member_id


def move(connect: Any, first: str, second: str) -> None:
    """Point a host name at another member with another address."""
    point_to("127.0.0.1")
    with Forwarder(first, "127.0.0.1") as way:
        port = int(way.endpoint.rpartition(":")[2])
        client = connect(f"{NAME}:{port}")
        before = member_of(client, f"{NAME}:{port}")
    point_to("127.0.0.2")
    with Forwarder(second, "127.0.0.2", port):
        client.get("k")  # a read, which is retried if the old connection loses it
        after = member_of(client, f"{NAME}:{port}")
        client.put("k", "v")
    print("moved", before != after)


def share(connect: Any, first: str, second: str) -> None:
    """Resolve one name to two members, for a policy that keeps one connection per name."""
    point_to("127.0.0.1", "127.0.0.2")
    with Forwarder(first, "127.0.0.1") as one:
        port = int(one.endpoint.rpartition(":")[2])
        with Forwarder(second, "127.0.0.2", port) as other:
            client = connect(f"{NAME}:{port}", balancer="round_robin")
            asked = {member_of(client, f"{NAME}:{port}") for _ in range(10)}
            client.put("k", "v")
            # A slow handshake makes the client try the second address, too (RFC 8305)
            print("members", len(asked), "connections each", max(one.accepted, other.accepted))
            in_use = one if member_of(connect(first), first) in asked else other
            in_use.close()
            client.get("k")  # a read, which is retried if the closed connection loses it
            print("and then the other", member_of(client, f"{NAME}:{port}") not in asked)


def main(api: str, first: str, second: str) -> None:
    with ExitStack() as stack:
        thread = LoopThread()
        stack.callback(thread.close)

        def connect(endpoint: str, **settings: Any) -> Any:
            if api == "sync":
                return stack.enter_context(Client(endpoint, timeout=WAIT_SECONDS, **settings))
            return stack.enter_context(
                Blocked(AsyncClient(endpoint, timeout=WAIT_SECONDS, **settings), thread)
            )

        move(connect, first, second)
        share(connect, first, second)


if __name__ == "__main__":
    main(*sys.argv[1:])
