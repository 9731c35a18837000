"""Writes docs/server/differences.md from the table.

python tests/support/lockstep/document.py
"""

from __future__ import annotations

from tests.support.paths import ROOT

from .differences import rows

DOCUMENT = ROOT / "docs" / "server" / "differences.md"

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
    lines = (
        f"| {row.what} | {row.etcd_does} | {row.ours_does} | {row.reason} |\n"
        for row in rows()
        if row.until is None
    )
    return INTRODUCTION + "".join(lines)


if __name__ == "__main__":
    DOCUMENT.parent.mkdir(exist_ok=True)
    DOCUMENT.write_text(text())
