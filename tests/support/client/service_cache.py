"""Service cache files for tests."""

from pathlib import Path
from typing import Any

from etcd_pinwheel import (
    Instance,
)
from etcd_pinwheel.client.recipes.discovery.cache_file import InstanceCacheFile

PREFIX = "services/web/"
A, B, C = (Instance(name, f"{name}:80") for name in "abc")


def saved(path: Path, *instances: Instance, prefix: str = PREFIX) -> str:
    copy = InstanceCacheFile(path, prefix)
    copy.latest = {each.id: each for each in instances}
    return copy.save()


def copied(path: Path) -> list[str]:
    return [each.id for each in InstanceCacheFile(path, PREFIX).read()]


def shown(instances: Any) -> str:
    """Return the instance IDs, with stale ones in brackets."""
    return " ".join(f"({name})" if each.stale else name for name, each in sorted(instances.items()))
