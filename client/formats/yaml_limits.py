"""A YAML composer that stops at the limits, before any alias is expanded."""

from typing import Any, Final

from ruamel.yaml.composer import Composer
from ruamel.yaml.events import AliasEvent, ScalarEvent

from ...base.internals import require
from ...base.text.nesting import MAX_DEPTH, TooDeep
from .limits import Expansion

require("ruamel.yaml", Composer, "compose_node", "parser")

MAX_NODES: Final = 200_000
"""The maximum number of keys and values in a file. Parsing takes about 1 KB of memory for each."""


class BoundedComposer(Composer):
    """A composer that limits nodes and nesting, and counts each alias at the size of its anchor."""

    def __init__(self, loader: Any = None) -> None:
        super().__init__(loader)
        self.warn_double_anchors = False  # YAML allows redefining an anchor.
        self._expansion = Expansion("aliases")
        self._nodes = 0
        self._open_nodes = 0
        self._sizes: dict[Any, int] = {}
        """The expanded size of each complete node that has an anchor."""

    def compose_node(self, parent: Any, index: Any) -> Any:
        if self._open_nodes > MAX_DEPTH:
            raise TooDeep
        self._nodes += 1
        if self._nodes > MAX_NODES:
            raise ValueError(f"the file exceeds the limit of {MAX_NODES:,} keys and values")
        event, size_before = self.parser.peek_event(), self._expansion.size
        self._open_nodes += 1
        node = super().compose_node(parent, index)
        self._open_nodes -= 1
        if not isinstance(event, AliasEvent):
            self._expansion.add(2 + (len(event.value) if isinstance(event, ScalarEvent) else 0))
            if event.anchor is not None:
                self._sizes[node] = self._expansion.size - size_before
        elif node in self._sizes:
            self._expansion.add(self._sizes[node])
        else:
            line = event.start_mark.line + 1
            raise ValueError(f"line {line} has the alias *{event.anchor} inside its own anchor")
        return node
