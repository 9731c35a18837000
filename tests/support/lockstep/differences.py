"""The table of known differences. Only its rows excuse a difference."""

import tomllib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cache
from typing import Any

from google.protobuf.message import Message

from tests.support.paths import DATA
from tests.support.real_etcds import CURRENT

from .comparison import Delta, plain

TABLE = DATA / "known_differences.toml"


@dataclass(frozen=True)
class Row:
    """One known difference: where it is visible, how, and why.

    ``where`` is a list of RPCs, ``watch``, ``http``, ``etcdctl`` or ``behaviour``; ``path`` has
    fields of the reply; ``etcd`` and ``bundled`` are patterns of the two values.
    """

    id: str
    where: list[str]
    path: list[str]
    etcd: str
    bundled: str
    what: str
    reason: str
    etcd_does: str
    bundled_does: str
    until: str | None = None
    """The first etcd release that behaves like the bundled server."""
    request: dict[str, Any] = field(default_factory=dict)
    """Field values or facts that the request must have for the row to apply."""

    @property
    def is_current(self) -> bool:
        """Whether the reference etcd still differs."""
        return self.until is None or not CURRENT.is_since(self.until)

    def explains(self, where: str, delta: Delta, request: dict[str, Any]) -> bool:
        return (
            self.is_current
            and where in self.where
            and delta.path in self.path
            and fnmatchcase(delta.etcd, self.etcd)
            and fnmatchcase(delta.bundled, self.bundled)
            and all(request.get(name) == value for name, value in self.request.items())
        )


@cache
def rows() -> tuple[Row, ...]:
    """Return the table; it is read once."""
    with TABLE.open("rb") as file:
        return tuple(Row(**entry) for entry in tomllib.load(file)["difference"])


class Excuses:
    """A filter that separates known from unknown differences, and records the matching rows."""

    def __init__(self, table: Iterable[Row] | None = None) -> None:
        self.table = tuple(rows() if table is None else table)
        self.fired: set[str] = set()

    def unexplained(
        self, where: str, found: Iterable[Delta], request: Message | None = None, **facts: Any
    ) -> Iterator[Delta]:
        """Yield the differences that no row explains; ``facts`` count as fields of the request."""
        asked: dict[str, Any] | None = None
        for delta in found:
            asked = asked or facts | ({} if request is None else plain(request))
            row = self.find(where, delta, asked)
            if row is None:
                yield delta
            else:
                self.fired.add(row.id)

    def find(self, where: str, delta: Delta, request: dict[str, Any]) -> Row | None:
        return next((row for row in self.table if row.explains(where, delta, request)), None)
