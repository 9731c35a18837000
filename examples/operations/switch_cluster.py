"""Migrate a key prefix to another cluster, step by step, while applications use it.

    python switch_cluster.py OLD NEW app/

OLD and NEW are comma-separated lists of endpoints.
"""

import sys
import time
from argparse import ArgumentParser

from etcd_pinwheel import Client, EtcdError


def main() -> None:
    parser = ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("old", help="comma-separated endpoints of the source cluster")
    parser.add_argument("new", help="comma-separated endpoints of the destination cluster")
    parser.add_argument("prefix", help="the prefix of the keys to migrate")
    parser.add_argument(
        "--overwrite", action="store_true", help="replace existing keys in the new cluster"
    )
    options = parser.parse_args()
    prefix = options.prefix
    with Client(options.old.split(",")) as old, Client(options.new.split(",")) as new:
        with old.make_mirror(new, prefix=prefix, overwrite=options.overwrite) as mirror:
            mirror.sync(timeout=3600)
            ask(f"The new cluster is in sync. Move the readers to it: {options.new}")
            ask("Stop the writers, or revoke their write permission.")
            mirror.sync(timeout=60)
            progress = new.stop_mirror(prefix)
        if progress is None:
            sys.exit("the mirror was stopped elsewhere")
        time.sleep(1)  # time for a forgotten writer to write again
        if late := versions(old, prefix, progress.revision) ^ versions(old, prefix):
            key = min(late)[0].decode()
            advice = "stop that writer, and rerun with --overwrite"
            sys.exit(f"{key} was written too late: {advice}")
        print("Start the writers with the new cluster. Nothing was lost.")


def versions(etcd: Client, prefix: str, revision: int = 0) -> set[tuple[bytes, int]]:
    """Return each key with its modification revision, as of ``revision`` (0 means now)."""
    pages = etcd.pages(prefix, prefix=True, keys_only=True, revision=revision)
    return {(kv.key, kv.mod_revision) for page in pages for kv in page}


def ask(step: str) -> None:
    input(f"{step}\nEnter: ")


if __name__ == "__main__":
    try:
        main()
    except EtcdError as error:
        sys.exit(str(error))
