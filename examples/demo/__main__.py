"""A guided tour of etcd-pinwheel, in about half a minute: ``make demo``.

It runs the bundled server in temporary directories and removes them at the end.
``--etcd PATH`` runs the cluster on a real etcd instead.
"""

import argparse
import sys

import choosing
import failover
import growth
import one_member
import policies
import screen
from traffic import Traffic

from etcd_pinwheel.client.platforms import prepare_standard_streams
from etcd_pinwheel.testing import LocalCluster


def main() -> None:
    prepare_standard_streams()  # for colors in the Windows console
    parser = argparse.ArgumentParser(prog="demo", description="A guided tour of etcd-pinwheel.")
    parser.add_argument("--etcd", metavar="PATH", help="run the cluster on this etcd binary")
    binary = parser.parse_args().etcd

    print("etcd-pinwheel in half a minute. It uses temporary directories only.", flush=True)
    seen = [one_member.walk()]
    screen.title("Three members, with a writer and a watch running in the background")
    with (
        LocalCluster(processes=True, binary=binary) as cluster,
        Traffic(cluster.endpoints) as traffic,
    ):
        seen.append(failover.walk(cluster, traffic))
        seen.append(choosing.walk(cluster.endpoints))
        seen.append(policies.walk(cluster))
        seen.append(growth.walk(cluster, traffic))
        seen.append(traffic.audit())
    screen.summary(seen)
    screen.title("Next: measure all four policies under three faults (under a minute)")
    print("  pinwheel bench failover    # with the bench extra, or:")
    print("  make bench-failover")


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
