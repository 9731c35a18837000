"""The search of key names and key values."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final, Literal, TypeAlias

from ...client.recipes.configuration.masking import mask
from ...client.results import KeyValue
from ..key_range import KeyRange
from ..matching import Entry, Query, Result
from ..names import BadName, key_of, name_of
from ..notes import Notes
from ..reader import Reader
from ..reading import pages
from ..values import SHOWN_BYTES, text_in
from .applications import layer_of
from .scan import Scan

PAGE_KEYS: Final = 5_000
PREFIX_KEYS: Final = 100
"""The number of keys that start with the query to read before the scan."""
MAX_FOUND: Final = 200
"""The maximum number of results, for names and for values each."""
MAX_NAMES: Final = 1_000_000
MAX_VALUES: Final = 50_000
MAX_VALUE_BYTES: Final = 64 << 20
"""The total size of values after which the search stops."""
MIN_VALUE_QUERY: Final = 2
"""A shorter query matches almost any value, and is usually the start of a longer one."""

State: TypeAlias = Literal["running", "done", "full", "limit", "skipped"]
"""A pass ends early with ``full`` at ``MAX_FOUND`` results, or with ``limit`` at a read limit."""


@dataclass(slots=True)
class Pass:
    """The progress and results of one pass over the keys."""

    state: State = "running"
    keys: int = 0
    found: dict[str, Result] = field(default_factory=dict)

    def add(self, result: Result | None) -> None:
        """Keep a result, or end the pass if there is no room for it."""
        if result is None or result.thing in self.found:
            return
        if len(self.found) < MAX_FOUND:
            self.found[result.thing] = result
        else:
            self.state = "full"


class Search(Scan):
    """A search of all readable keys: first their names, then their values."""

    def __init__(
        self, etcd: Reader, notes: Notes, text: str, readable: Sequence[KeyRange], revision: int
    ) -> None:
        super().__init__(etcd, notes, readable, revision)
        self._query = Query(text)
        self._reset()

    def _reset(self) -> None:
        self.count = 0
        """The number of readable keys."""
        self.names = Pass()
        self.values = Pass("running" if len(self._query.text) >= MIN_VALUE_QUERY else "skipped")
        self.omitted = Counter[str]()
        """The number of values that are ``binary``, or too ``large`` to search in full."""

    async def steps(self) -> AsyncIterator[None]:
        self._reset()
        for each in self.readable:
            self.count += await self.etcd.count(each.start, each.end, revision=self.revision)
        await self._search_prefix()
        async for _ in self._search_names():
            yield
        if self.values.state == "running":
            async for _ in self._search_values():
                yield

    async def _search_prefix(self) -> None:
        """Find the keys that start with the query at once, however late the scan reaches them."""
        with suppress(BadName):
            for part in self.readable_parts(KeyRange.prefix(key_of(self._query.text))):
                page = await self.etcd.range(
                    part.start, part.end, limit=PREFIX_KEYS, keys_only=True, revision=self.revision
                )
                self._match_names(page)

    async def _search_names(self) -> AsyncIterator[None]:
        names = self.names
        for each in self.readable:
            async for page in self.etcd.pages(
                each.start, each.end, page_size=PAGE_KEYS, revision=self.revision, keys_only=True
            ):
                names.keys += self._match_names(page)
                if names.state == "running" and MAX_NAMES <= names.keys < self.count:
                    names.state = "limit"
                if names.state != "running":
                    return
                yield
        names.state, self.count = "done", names.keys  # Keys may have changed since the count.

    def _match_names(self, kvs: Iterable[KeyValue]) -> int:
        """Match key names until the results are full, and return how many were searched."""
        searched = 0
        for kv in kvs:
            if name := outermost_match(self._query, name_of(kv.key)):
                entry = Entry("prefix" if name.endswith("/") else "key", name, name)
                self.names.add(self._query.match(entry))
            if self.names.state == "full":
                break
            searched += 1
        return searched

    async def _search_values(self) -> AsyncIterator[None]:
        values, size = self.values, 0
        for each in self.readable:
            limit = MAX_VALUES - values.keys
            async for page in pages(self.etcd, each, revision=self.revision, limit=limit):
                # Masking a page of values can take long enough to delay other requests.
                for outcome in await asyncio.to_thread(list, map(self._match_value, page)):
                    self._record(*outcome)
                    if values.state == "full":
                        return
                size += sum(len(kv.value) for kv in page)
                has_more = page.more or each != self.readable[-1]
                if has_more and (values.keys >= MAX_VALUES or size >= MAX_VALUE_BYTES):
                    values.state = "limit"
                    return
                yield
        values.state = "done"

    def _match_value(self, kv: KeyValue) -> tuple[Result | None, str]:
        """Return a value's result, if any, and the reason if it was not searched in full."""
        if layer_of(kv.key) is not None:
            return None, ""  # The catalog searches releases, with the secrets that models declare.
        is_large = len(kv.value) > SHOWN_BYTES
        text = text_in(kv.value[:SHOWN_BYTES], is_cut=is_large)
        if text is None:
            return None, "binary"
        result = None
        if self._query.search(text):
            name = name_of(kv.key)
            entry = Entry("key", name, name, [("value", mask(name, text))])
            result = self._query.match(entry, by_name=False)
        return result, "large" if is_large else ""

    def _record(self, result: Result | None, omission: str) -> None:
        if result is not None and result.thing not in self.names.found:
            self.values.add(result)
        if self.values.state != "full":
            self.values.keys += 1
            self.omitted[omission] += bool(omission)


def outermost_match(query: Query, name: str) -> str:
    """Return the shortest prefix of a key that contains the query, the key itself, or "".

    For example, ``prices`` finds ``shop/prices/`` once instead of every key under it.
    """
    found = query.search(name)
    if found is None:
        return ""
    slash = name.find("/", max(found.end() - 1, 0))
    return name if slash < 0 else name[: slash + 1]
