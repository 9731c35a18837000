"""Batched writes to etcd, shared by from_zookeeper.py and from_consul.py."""

from argparse import ArgumentParser, Namespace
from collections import Counter
from collections.abc import Iterator, Mapping

from etcd_pinwheel import Client, RequestTooLarge, delete, put

Change = tuple[bytes, bytes | None]
"""A key and its new value, or None to delete the key."""

KEYS = 100  # by default, etcd allows 128 operations and 1.5 MiB per transaction
BYTES = 1_000_000


def options_of(parser: ArgumentParser) -> Namespace:
    """Parse the command line, including the options that both scripts share."""
    parser.add_argument("--prefix", default="", help="prefix to add to each key")
    parser.add_argument(
        "--delete",
        metavar="PREFIX",
        help="also delete keys with this prefix that the source lacks",
    )
    options = parser.parse_args()
    if options.delete == "" and not options.prefix:
        parser.error("--delete requires a prefix; an empty one would delete all other keys")
    return options


def copy(found: Mapping[str, bytes], left_out: Counter[str], options: Namespace) -> None:
    """Write the keys that are missing or different in etcd, and print the counts."""
    wanted = {(options.prefix + name).encode(): value for name, value in found.items()}
    with Client() as etcd:
        pages = etcd.pages(options.prefix, prefix=True)
        present = {kv.key: kv for page in pages for kv in page}
        changes: list[Change] = [
            (key, value)
            for key, value in wanted.items()
            if key not in present or present[key].value != value
        ]
        print(len(changes), "written,", len(wanted) - len(changes), "unchanged")
        if options.delete is not None:
            scope = (options.prefix + options.delete).encode()
            gone = [key for key in present.keys() - wanted.keys() if key.startswith(scope)]
            # Leased keys belong to applications that have already migrated.
            gone = [key for key in gone if not present[key].lease]
            changes += [(key, None) for key in gone]
            print(len(gone), "deleted")
        for batch in batches(changes):
            write(etcd, batch)
    for what, number in left_out.items():
        print("left out:", number, what)


def write(etcd: Client, batch: list[Change]) -> None:
    steps = [delete(key) if value is None else put(key, value) for key, value in batch]
    try:
        etcd.txn().then(*steps).commit(retry="at_least_once")
    except RequestTooLarge as error:
        key, value = max(batch, key=lambda change: len(change[1] or b""))
        raise SystemExit(f"{key.decode()}, {len(value or b'')} bytes: {error}") from error


def batches(changes: list[Change]) -> Iterator[list[Change]]:
    """Split changes into batches that fit etcd's transaction limits."""
    batch: list[Change] = []
    size = 0
    for key, value in changes:
        room = len(key) + len(value or b"")
        if batch and (len(batch) == KEYS or size + room > BYTES):
            yield batch
            batch, size = [], 0
        batch.append((key, value))
        size += room
    if batch:
        yield batch
