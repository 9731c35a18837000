"""Read the keys that a mirror copied."""

from __future__ import annotations

from etcd_pinwheel import Client


def contents(client: Client, prefix: str = "") -> dict[str, str]:
    """All keys, except what mirrors note."""
    found = client.get_prefix(prefix)
    return {kv.key.decode(): kv.text for kv in found if not kv.key.startswith(b"__etcd")}
