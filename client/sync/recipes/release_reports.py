# Generated from client/aio/recipes/release_reports.py by client/regenerate.py: edit that file.
"""The search for the running instances that read a layer.

An instance reports under its own application and environment, and any application may inherit from
any other. So the search visits all of ``settings/``. It jumps from prefix to prefix, because a
range over them would make etcd load every release.
"""

from typing import Final

from ...errors import PermissionDenied, SettingsError
from ...keys import bytes_of, prefix_end, text_of
from ...recipes.configuration.release import ROOT, Layer, Pointer
from ...recipes.configuration.reports import Audience, Report
from ...recipes.configuration.values import DEFAULT_ENV
from ...results import RangeResult
from ..kv import KV

MAX_READS: Final = 1_000
"""An application takes two reads, or two per environment if the layer is a default one."""
PAGE_SIZE: Final = 500


class _OutOfReads(Exception):
    """The search has used its budget."""


class AudienceSearch:
    """One search, of at most ``MAX_READS`` reads. It keeps what it has found if one is denied."""

    def __init__(self, kv: KV, layer: Layer) -> None:
        self._kv = kv
        self._layer = layer
        self._reads = 0
        self._visited: set[Layer] = set()
        self._reports: list[Report] = []
        self._unknown = ""

    def run(self, pointer: Pointer) -> Audience:
        """Return the instances that read the layer."""
        # The nearest reports come first, because a publisher may have no access to the others.
        prefix = self._layer.prefix
        try:
            self._read_reports(self._layer)
            if self._layer.env == DEFAULT_ENV:
                self._visit(prefix := f"{ROOT}/{self._layer.app}/")
            self._visit(prefix := f"{ROOT}/")
        except PermissionDenied:
            self._unknown = f"no permission to read {prefix!r}"
        except _OutOfReads:
            self._unknown = f"the search of {prefix!r} stopped after {MAX_READS:,} reads"
        return Audience.of(self._layer, pointer, self._reports, self._unknown)

    def _visit(self, prefix: str) -> None:
        """Read the reports under a prefix, in each environment that can read the layer."""
        position, end = prefix.encode(), prefix_end(prefix)
        while found := (self._read(position, end, limit=1, keys_only=True)).kvs:
            key = found[0].key
            parts = key.split(b"/", 3)
            if len(parts) < 4:  # an unrelated key
                position = key + b"\0"
                continue
            app, env = text_of(parts[1]), text_of(parts[2])
            if self._layer.env == DEFAULT_ENV:
                self._read_reports(Layer(app, env))
                position = prefix_end(b"/".join(parts[:3]) + b"/")
            else:
                self._read_reports(Layer(app, self._layer.env))
                position = prefix_end(b"/".join(parts[:2]) + b"/")

    def _read_reports(self, layer: Layer) -> None:
        if layer in self._visited:
            return
        self._visited.add(layer)
        position = prefix = bytes_of(layer.instances)
        while True:
            page = self._read(position, prefix_end(prefix), limit=PAGE_SIZE)
            for kv in page:
                try:
                    self._reports.append(Report.from_json(kv.value, layer=layer))
                except SettingsError:
                    self._unknown = f"the report {text_of(kv.key)!r} cannot be read"
            if not page.more:
                return
            position = page.kvs[-1].key + b"\0"

    def _read(
        self, start: bytes, end: bytes, *, limit: int, keys_only: bool = False
    ) -> RangeResult:
        if self._reads == MAX_READS:
            raise _OutOfReads
        self._reads += 1
        return self._kv.range(start, end, limit=limit, keys_only=keys_only)


__generated__ = True  # for process/reentrancy.py
