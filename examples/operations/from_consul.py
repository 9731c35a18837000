"""Copy keys from Consul to etcd, from the output of `consul kv export` or of the HTTP API.

    consul kv export app/ | python from_consul.py -

The script writes only the differences, so it is safe to rerun. It skips folder keys, which etcd
does not need, and key flags, which etcd does not have. Set ETCD_PINWHEEL_ENDPOINTS if etcd is not
on this machine.
"""

import json
import sys
from argparse import ArgumentParser
from base64 import b64decode
from collections import Counter
from pathlib import Path

from bulk import copy, options_of

from etcd_pinwheel import EtcdError


def keys_of(export: bytes, left_out: Counter[str]) -> dict[str, bytes]:
    """Return the keys of an export with their values."""
    if not export.strip():
        raise ValueError("the input is empty")
    found: dict[str, bytes] = {}
    for entry in json.loads(export):  # accepts UTF-8 and UTF-16, as shells write them
        fields = {name.lower(): value for name, value in entry.items()}  # the API capitalizes names
        key, value = fields["key"], b64decode(fields["value"] or "", validate=True)
        if key.endswith("/") and not value:
            left_out["folders"] += 1
            continue
        if fields["flags"]:
            left_out["flags of keys"] += 1
        found[key] = value
    return found


def main() -> None:
    parser = ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("file", help="the exported JSON file, or - for stdin")
    options = options_of(parser)
    left_out: Counter[str] = Counter()
    try:
        file = options.file
        export = sys.stdin.buffer.read() if file == "-" else Path(file).read_bytes()
        found = keys_of(export, left_out)
    except OSError as error:
        sys.exit(str(error))
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        sys.exit(f"{options.file} is not a Consul KV export: {error}")
    copy(found, left_out, options)


if __name__ == "__main__":
    try:
        main()
    except EtcdError as error:
        sys.exit(str(error))
