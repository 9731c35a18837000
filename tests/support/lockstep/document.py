"""Generator of docs/server/differences.md from tests/data/known_differences.toml.

python -m tests.support.lockstep.document
"""

from tests.support.paths import ROOT

from .differences import rows

DOCUMENT = ROOT / "docs" / "server" / "differences.md"

INTRODUCTION = """\
# Differences from etcd

This page lists every known difference between the responses of the bundled server and etcd 3.7.

## Unsupported features

- The v2 API
- Bootstrapping through a discovery service or DNS SRV records
- etcd's proxies, `etcd gateway` and `etcd grpc-proxy`
- WebSocket watches on the JSON gateway

## Behavior

| Case | etcd 3.7 | Bundled server | Reason |
| --- | --- | --- | --- |
"""

CRASHES = """
## Crashes

These requests crash etcd, but not the bundled server.

| Request | etcd 3.7 | Bundled server |
| --- | --- | --- |
"""
CRASH_REASON = "A request must not crash the server."


def text() -> str:
    """Return the whole page."""
    behavior, crashes = INTRODUCTION, CRASHES
    for row in rows():
        if row.until is not None:
            continue
        cells = f"| {row.what} | {row.etcd_does} | {row.bundled_does} |"
        if row.reason == CRASH_REASON:
            crashes += f"{cells}\n"
        else:
            behavior += f"{cells} {row.reason} |\n"
    return behavior + crashes


if __name__ == "__main__":
    DOCUMENT.parent.mkdir(exist_ok=True)
    DOCUMENT.write_text(text())
