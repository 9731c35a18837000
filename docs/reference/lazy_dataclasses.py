"""A griffe extension that presents the package's ``dataclass`` as the standard library's.

griffe recognizes a dataclass by the path of its decorator, and only then adds its constructor.
"""

from __future__ import annotations

from typing import Any

import griffe


class LazyDataclasses(griffe.Extension):
    """Redirects each import of the decorator."""

    def on_alias_instance(self, *, alias: griffe.Alias, **_: Any) -> None:
        """Change the target if the alias is the decorator."""
        if alias.target_path == "etcd_pinwheel.lazy_dataclass.dataclass":
            alias.target_path = "dataclasses.dataclass"
