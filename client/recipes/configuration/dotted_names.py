"""Spring-style names such as ``db.hosts[0].port``, and their conversion to nested settings."""

import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import reduce
from typing import Any, Final

from ....base.text.limits import Expansion
from ....base.text.nesting import MAX_DEPTH, TooDeep
from .paths import below

WORD: Final = re.compile(r'"[^"]+"(?![^.\[])|[^\s.\[\]/*:@]+')
"""A part of a name that needs no brackets. URLs, paths and patterns are not paths of settings.

A quoted part keeps its quotes, because Quarkus needs them in a file that is saved again."""

_PART: Final = re.compile(rf"(?:\A(?!\d)|(?!\A)\.)({WORD.pattern})|(?:(?!\A)\.)?\[([^\[\]]+)\]")
_LOG_LEVELS: Final = (("logging", "level"), ("logging", "loglevel"))
_NO_VALUE: Final = object()


class Index(str):
    """A number in brackets. It is a list index if its siblings count up from zero."""

    __slots__ = ()


class ValueAndSection(ValueError):
    """A name that has both a value and names nested under it."""


class SetTwice(ValueError):
    """A setting that has two different values, under two spellings of its name."""

    def __init__(self, path: Sequence[Any]) -> None:
        super().__init__(f"{_joined(path)} is set twice, with its name written in two ways")


def split_name(name: Any) -> tuple[Any, ...]:
    """Return the path that a name stands for. Raises TooDeep.

    Brackets hold a list index or a name with dots, as in ``hosts[example.com].ports[0]``. Other
    names, such as ``10.0.0.1``, ``*.txt`` and ``app.kubernetes.io/name``, are a path of one part.
    """
    if not isinstance(name, str):
        return (name,)
    parts: list[str] = []
    position = 0
    while part := _PART.match(name, position):
        word, bracketed = part.groups()
        parts.append(word or (Index(bracketed) if bracketed.isdecimal() else bracketed))
        position = part.end()
        if len(parts) > MAX_DEPTH:
            raise TooDeep
    return tuple(parts) if parts and position == len(name) else (name,)


def _parts_below(path: tuple[Any, ...], name: Any) -> tuple[Any, ...]:
    """Like ``split_name``, but keep the names in well-known maps whole.

    The keys of ``logging.level`` (Spring) and ``Logging.LogLevel`` (.NET) are logger names, and
    those of ``spring.*.properties`` are the options of a library such as Hibernate or Kafka.
    """
    parts = split_name(name)
    if len(parts) < 2:
        return parts
    whole = (*path, *parts)
    if tuple(str(each).lower() for each in whole[:2]) in _LOG_LEVELS:
        map_depth = 2
    elif whole[0] == "spring" and "properties" in whole:
        map_depth = whole.index("properties") + 1
    else:
        return parts
    start = max(map_depth - len(path), 0)
    return (*parts[:start], _joined(parts[start:])) if len(parts) > start + 1 else parts


def name_with_dots(values: Mapping[Any, Any], path: tuple[Any, ...] = ()) -> str:
    """Describe the first name whose dots may stand for nesting, if any."""
    for name, value in values.items():
        here = (*path, name)
        with suppress(TooDeep):
            if "." in str(name) and len(_parts_below(path, name)) > 1:
                return f"{reduce(below, here, '')} could be one name with dots, or nested settings"
        if isinstance(value, Mapping) and (found := name_with_dots(value, here)):
            return found
    return ""


def nest(
    documents: Iterable[Mapping[Any, Any]], *, strict: bool = False, is_partial: bool = False
) -> dict[Any, Any]:
    """Nest the dotted names in each document, and merge the documents. Raises ValueError.

    Later documents override earlier ones, and replace lists whole.

    If a name has both a value and names under it, as with ``a=1`` and ``a.b=2``, the longer name
    keeps its dot. With ``strict``, that raises ValueAndSection instead.

    With ``is_partial``, a list may lack items, because other documents may have them.
    """
    builder, root = _Builder(strict=strict, is_partial=is_partial), _Node()
    for document in documents:
        layer = _Node()
        builder.insert(layer, document, ())
        root.override(layer)
    return builder.section(root, ())


def merge_unnested(documents: Sequence[Mapping[Any, Any]]) -> dict[Any, Any]:
    """Merge documents with their names as written.

    As in Spring, ``a[0]`` replaces all earlier items of ``a``, and a name without a value leaves an
    earlier section unchanged.
    """
    layers, replaced = [], set[str]()
    for document in reversed(documents):
        names = [name for name in document if str(name).partition("[")[0] not in replaced]
        layers.append({name: document[name] for name in names})
        replaced |= {str(name).partition("[0]")[0] for name in names if "[0]" in str(name)}
    result: dict[Any, Any] = {}
    sections: dict[Any, list[Mapping[Any, Any]]] = {}
    for layer in reversed(layers):
        for name, value in layer.items():
            result[name] = value
            if isinstance(value, Mapping):
                sections.setdefault(name, []).append(value)
            elif value is not None:
                sections.pop(name, None)
    return result | {
        name: merge_unnested(parts) if len(parts) > 1 else parts[0]
        for name, parts in sections.items()
    }


def check_spellings(values: Mapping[Any, Any]) -> None:
    """Raise SetTwice if a dotted name and the nested setting that it stands for disagree."""
    _Builder(split_all=True, is_partial=True).insert(_Node(), values, ())


class _Node:
    """A name in the tree of settings, which may have both a value and children."""

    __slots__ = ("children", "value")

    def __init__(self) -> None:
        self.value: Any = _NO_VALUE
        self.children: dict[Any, _Node] = {}

    @property
    def has_items(self) -> bool:
        """Whether the children are the items of a list."""
        count = len(self.children)
        are_indexes = count > 0 and all(isinstance(name, Index) for name in self.children)
        return are_indexes and all(str(position) in self.children for position in range(count))

    @property
    def has_gaps(self) -> bool:
        """Whether the children start like a list's items, unlike ``pages[404]``, but miss one."""
        are_indexes = all(isinstance(name, Index) for name in self.children)
        starts_like_list = "0" in self.children or "1" in self.children
        return are_indexes and starts_like_list and not self.has_items

    def override(self, later: _Node) -> None:
        if later.has_items or isinstance(later.value, list):
            self.value, self.children = later.value, later.children
            return
        if later.value is not _NO_VALUE:
            self.value = later.value
            self.children = {} if self.has_items else self.children
        for name, child in later.children.items():
            self.children.setdefault(name, _Node()).override(child)


class _Builder:
    """The conversion of documents to a tree, and of the tree to nested settings."""

    def __init__(
        self, *, strict: bool = False, split_all: bool = False, is_partial: bool = False
    ) -> None:
        self._is_partial = is_partial
        self._strict = strict
        self._split_all = split_all
        self._expansion = Expansion("dotted names")

    def insert(self, node: _Node, value: Any, path: tuple[Any, ...]) -> None:
        if len(path) > MAX_DEPTH:
            raise TooDeep
        if not isinstance(value, Mapping) or not value:
            leaf = self._leaf(value, path)
            if node.value is not _NO_VALUE and repr(node.value) != repr(leaf):
                raise SetTwice(path)
            node.value = leaf
            return
        for name, inner in value.items():
            child, parts = node, split_name(name) if self._split_all else _parts_below(path, name)
            for part in parts:
                if part not in child.children:
                    self._expansion.add(len(str(part)) + 8)
                    child.children[part] = _Node()
                child = child.children[part]
            self.insert(child, inner, (*path, *parts))

    def _leaf(self, value: Any, path: tuple[Any, ...]) -> Any:
        if not isinstance(value, list):
            return value
        items = []
        for position, item in enumerate(value):
            node, item_path = _Node(), (*path, Index(position))
            self.insert(node, item, item_path)
            items.append(self._contents(node, item_path))
        return items

    def _contents(self, node: _Node, path: tuple[Any, ...]) -> Any:
        if not node.children:
            return node.value
        if node.has_gaps and not self._is_partial:
            name, first = _joined(path), next(iter(node.children))
            raise ValueError(
                f"the items of {name} must be numbered from 0 without gaps; "
                f"for a mapping, write {name}.{first} instead of {name}[{first}]"
            )
        section = self.section(node, path)
        if node.has_items and len(section) == len(node.children):
            return [section[str(position)] for position in range(len(section))]
        return section

    def section(self, node: _Node, path: tuple[Any, ...]) -> dict[Any, Any]:
        section: dict[Any, Any] = {}
        for part, child in node.children.items():
            name, here = str(part) if isinstance(part, Index) else part, (*path, part)
            if not child.children or child.value in (_NO_VALUE, None, {}):
                entries = {name: self._contents(child, here)}
            elif self._strict:
                longer = _joined((*here, next(iter(child.children))))
                raise ValueAndSection(f"{_joined(here)} has a value, and {longer} is under it")
            else:
                inner = self.section(child, here).items()
                self._expansion.add(len(str(name)) * len(inner))
                entries = {name: child.value} | {f"{name}.{key}": value for key, value in inner}
            if twice := entries.keys() & section.keys():
                raise SetTwice((*path, twice.pop()))
            section |= entries
        return section


def _joined(path: Sequence[Any]) -> str:
    text = "".join(f"[{part}]" if isinstance(part, Index) else f".{part}" for part in path)
    return text.removeprefix(".")
