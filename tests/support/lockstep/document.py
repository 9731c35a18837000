"""Generator of docs/server/differences.md from tests/data/known_differences.toml.

python -m tests.support.lockstep.document
"""

from __future__ import annotations

from tests.support.paths import ROOT

from .differences import rows

DOCUMENT = ROOT / "docs" / "server" / "differences.md"

INTRODUCTION = """\
# Differences from etcd

The bundled server implements etcd 3.7, and differential tests compare its responses with those of
a real etcd. The table below lists every difference that those tests find. An unlisted difference
fails a test, and so does a row that no longer applies.

## Unsupported features

- The v2 API
- Bootstrapping through a discovery service or DNS SRV records
- etcd's proxies, `etcd gateway` and `etcd grpc-proxy`
- WebSocket watches on the JSON gateway

## Behavior

| Case | etcd 3.7 | Bundled server | Reason |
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
