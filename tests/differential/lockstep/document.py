"""Writes docs/server/differences.md from the table.

python tests/differential/lockstep/document.py
"""

from __future__ import annotations

import sys
from pathlib import Path

DOCUMENT = Path(__file__).parents[3] / "docs" / "server" / "differences.md"

INTRODUCTION = """\
# Differences from etcd

The server follows the behaviour of etcd 3.7. The tests compare it with a real one, answer by
answer. This table is the complete list of what may differ: a difference that is not in it fails a
test, and so does a row that is not needed.

Not there at all: the v2 API, the discovery services, etcd's proxies (`etcd gateway`, `etcd
grpc-proxy`), and watches of the JSON gateway over WebSocket.

| What | etcd 3.7 | Here | Why |
| --- | --- | --- | --- |
"""


def text() -> str:
    """Return the whole page."""
    from lockstep.differences import rows

    lines = (
        f"| {row.what} | {row.etcd_does} | {row.ours_does} | {row.reason} |\n"
        for row in rows()
        if row.until is None
    )
    return INTRODUCTION + "".join(lines)


if __name__ == "__main__":
    sys.path[:0] = [str(folder) for folder in Path(__file__).parents[1:4]]
    DOCUMENT.parent.mkdir(exist_ok=True)
    DOCUMENT.write_text(text())
