"""A YAML parser that stops at the limits, before any alias is expanded."""

from typing import Any, Final

from ruamel.yaml import YAML
from ruamel.yaml.composer import Composer, MaxDepthExceededError
from ruamel.yaml.events import AliasEvent, ScalarEvent

from ..internals import require
from .limits import Expansion
from .nesting import MAX_DEPTH, TooDeep
from .yaml_tabs import TabScanner

require("ruamel.yaml", Composer, "compose_node", "parser")

MAX_NODES: Final = 200_000
"""The maximum number of keys and values in a file. Parsing takes about 1 KB of memory for each."""


def bounded_yaml() -> YAML:
    """Create a parser for one file. It raises ValueError at a limit.

    Aliases add depth that the parser does not see, so pass the result to ``check_depth``.
    """
    yaml = YAML(typ="safe", pure=True)
    yaml.Scanner = TabScanner
    yaml.Composer = _BoundedComposer
    yaml.max_depth = MAX_DEPTH + 1  # ruamel.yaml counts a scalar as a level
    return yaml


class _BoundedComposer(Composer):
    """A composer that limits nodes, and counts each alias at the size of its anchor."""

    def __init__(self, loader: Any = None) -> None:
        super().__init__(loader)
        self.warn_double_anchors = False  # YAML allows redefining an anchor.
        self._expansion = Expansion("aliases")
        self._nodes = 0
        self._sizes: dict[Any, int] = {}
        """The expanded size of each complete node that has an anchor."""

    def compose_node(self, parent: Any, index: Any) -> Any:
        self._nodes += 1
        if self._nodes > MAX_NODES:
            raise ValueError(f"the file exceeds the limit of {MAX_NODES:,} keys and values")
        event, size_before = self.parser.peek_event(), self._expansion.size
        try:
            node = super().compose_node(parent, index)
        except MaxDepthExceededError:
            raise TooDeep from None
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
