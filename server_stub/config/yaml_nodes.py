"""YAML parsing for ``--config-file``, with limits on nesting and alias expansion."""

from collections.abc import Iterator
from itertools import chain
from typing import Final

from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError
from ruamel.yaml.nodes import MappingNode, Node, ScalarNode

from ...base.text.nesting import MAX_DEPTH, TooDeep
from ...base.text.yaml_tabs import TabScanner

MAX_ALIASED_CHARACTERS: Final = 100_000
"""The maximum size of what all aliases in a document repeat. Each node counts as one character."""

MALFORMED: Final = (YAMLError, ValueError, OverflowError, AssertionError)
"""The errors of :func:`compose`. ruamel.yaml raises the last three for an escape that is not a
character and for an unknown ``%YAML`` version."""

_TOO_DEEP: Final = f"it is nested too deeply; the limit is {MAX_DEPTH} levels"


def compose(text: str) -> Iterator[Node]:
    """Yield the root node of each document. Raises one of ``MALFORMED``."""
    yaml = YAML(typ="safe", pure=True)
    yaml.Scanner = TabScanner
    yaml.composer.warn_double_anchors = False  # YAML allows an anchor to be redefined
    try:
        for root in yaml.compose_all(text):
            _Expansion().measure(root, MAX_DEPTH)
            yield root
    except TooDeep, RecursionError:
        raise ValueError(_TOO_DEEP) from None


class _Expansion:
    """The size that a document would have with its aliases expanded, found in linear time."""

    def __init__(self) -> None:
        self._measured: dict[Node, tuple[int, int]] = {}
        self._aliased_characters = 0

    def measure(self, node: Node, levels_left: int) -> tuple[int, int]:
        """Return a node's characters and levels. Raises ValueError if a limit is exceeded."""
        if node in self._measured:
            characters, levels = self._measured[node]
            self._aliased_characters += characters
            if self._aliased_characters > MAX_ALIASED_CHARACTERS:
                raise ValueError(
                    f"its aliases expand to more than {MAX_ALIASED_CHARACTERS:,} characters"
                )
        elif isinstance(node, ScalarNode):
            characters, levels = 1 + len(node.value), 0
        elif not levels_left:  # also ends the descent into a node that contains itself
            raise ValueError(_TOO_DEEP)
        else:
            children = chain(*node.value) if isinstance(node, MappingNode) else node.value
            sizes = [self.measure(child, levels_left - 1) for child in children]
            characters = 1 + sum(each for each, _ in sizes)
            levels = 1 + max((each for _, each in sizes), default=0)
        if levels > levels_left:
            raise ValueError(_TOO_DEEP)
        self._measured[node] = characters, levels
        return characters, levels
