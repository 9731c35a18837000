"""Replace a dead member: ``replace_member.py OLD_NAME NEW_NAME NEW_PEER_URL``.

The script removes the old member, adds the new one as a learner, prints the flags to start it with,
and promotes it once it has caught up. Set ETCD_PINWHEEL_ENDPOINTS if etcd is not on this machine.
"""

import sys
import time
from collections.abc import Callable

from etcd_pinwheel import CallError, Client, EtcdError, Member

TIMEOUT_SECONDS = 600.0
RETRYABLE = ("unhealthy cluster", "not enough started members", "in sync with leader")
"""Parts of the errors with which the cluster rejects a change that is not safe yet."""


def replace(etcd: Client, old_name: str, new_name: str, peer_url: str) -> Member:
    """Replace a dead member, and return the new member once it is a voter.

    After an interruption, a second run continues where the first one stopped.
    """
    members = etcd.members.list()
    old = next((each for each in members if each.name == old_name), None)
    if old is not None:
        etcd.members.remove(old)  # first, so that it no longer counts toward the quorum
        print(f"removed {old_name}: do not reuse its ID or its data directory", flush=True)
    else:
        print(f"no member named {old_name}; it may already have been removed", flush=True)

    new = next((each for each in members if peer_url in each.peer_urls), None)
    if new is None:
        new = retry_until_accepted(lambda: etcd.members.add_learner(peer_url))
    print(f"start {new_name} now, with an empty data directory, its own addresses and these flags:")
    print(f"  --name={new_name} --initial-advertise-peer-urls={peer_url}", end=" ")
    print("--initial-cluster-state=existing", initial_cluster(etcd, new, new_name), flush=True)

    learner = new
    retry_until_accepted(lambda: etcd.members.promote(learner))
    print(f"{new_name} votes", flush=True)
    return new


def initial_cluster(etcd: Client, new: Member, new_name: str) -> str:
    """Return the ``--initial-cluster`` flag for the new member."""
    named = [(each.name if each.id != new.id else new_name, each) for each in etcd.members.list()]
    urls = [f"{name}={url}" for name, each in named for url in each.peer_urls]
    return f"--initial-cluster={','.join(urls)}"


def retry_until_accepted[T](change: Callable[[], T]) -> T:
    """Retry a membership change until the cluster accepts it."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            return change()
        except CallError as error:
            is_early = any(words in error.text for words in RETRYABLE)
            if not is_early or time.monotonic() > deadline:
                raise
            time.sleep(0.2)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    try:
        with Client() as etcd:
            replace(etcd, *sys.argv[1:])
    except EtcdError as error:
        sys.exit(str(error))
