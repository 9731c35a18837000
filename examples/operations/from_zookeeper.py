"""Copy a ZooKeeper tree to etcd. The node /app/db becomes the key app/db.

    python from_zookeeper.py 127.0.0.1:2181 --root /app

The script writes only the differences, so it is safe to rerun. It skips empty parent nodes, and
ephemeral nodes, whose owners must register with etcd themselves. Set ETCD_PINWHEEL_ENDPOINTS if
etcd is not on this machine.
"""

import sys
from argparse import ArgumentParser
from collections import Counter
from typing import Any

from bulk import copy, options_of
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

from etcd_pinwheel import EtcdError

SYSTEM = "/zookeeper"  # ZooKeeper's internal nodes
AT_ONCE = 1000


def nodes_from(zookeeper: KazooClient, root: str, left_out: Counter[str]) -> dict[str, bytes]:
    """Return the data of ``root`` and its descendants, by path without the leading slash."""
    found: dict[str, bytes] = {}
    paths = [root]
    while paths:
        asked: list[tuple[str, Any, Any]] = [
            (path, zookeeper.get_async(path), zookeeper.get_children_async(path))
            for path in paths[:AT_ONCE]
        ]
        del paths[:AT_ONCE]
        for path, node, names in asked:
            try:
                (data, stat), children = node.get(), names.get()
            except NoNodeError:
                if path == root:
                    sys.exit(f"ZooKeeper has no node {root}")
                continue  # deleted since its parent was listed
            except NoAuthError:
                sys.exit(f"permission denied reading {path}")
            below = (f"{path.rstrip('/')}/{name}" for name in children)
            paths += [each for each in below if each != SYSTEM]
            if stat.ephemeralOwner:
                left_out["ephemeral nodes"] += 1
            elif children and not data:
                left_out["empty parent nodes"] += 1
            else:
                found[path[1:]] = data or b""
    return found


def main() -> None:
    parser = ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("zookeeper", help="the ZooKeeper servers, as host:port,host:port")
    parser.add_argument("--root", default="/", help="the root of the tree to copy")
    options = options_of(parser)
    left_out: Counter[str] = Counter()
    zookeeper = KazooClient(hosts=options.zookeeper)
    try:
        zookeeper.start()
        found = nodes_from(zookeeper, "/" + options.root.strip("/"), left_out)
    except KazooTimeoutError:
        sys.exit(f"timed out connecting to ZooKeeper at {options.zookeeper}")
    finally:
        zookeeper.stop()
        zookeeper.close()
    copy(found, left_out, options)


if __name__ == "__main__":
    try:
        main()
    except EtcdError as error:
        sys.exit(str(error))
