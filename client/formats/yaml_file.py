"""Reading and writing of settings as YAML 1.2, where ``no`` is a string and ``010`` is 10.

Many parsers, including PyYAML and Spring's, still follow YAML 1.1, where these are false and 8.
Reading therefore warns about such ambiguous values, and writing quotes them.
"""

import io
import json
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from ruamel.yaml import YAML
from ruamel.yaml.constructor import SafeConstructor
from ruamel.yaml.error import MarkedYAMLError
from ruamel.yaml.nodes import Node, ScalarNode
from ruamel.yaml.reader import Reader
from ruamel.yaml.representer import RoundTripRepresenter

from ...base.internals import require
from ...base.text.yaml_limits import bounded_yaml
from ...base.text.yaml_problems import describe_error
from ..timestamps import with_text

require("ruamel.yaml", SafeConstructor, "construct_document", "construct_object")
require("ruamel.yaml", Reader("text").get_mark(), "buffer", "pointer")

_BOOLEANS_1_1: Final = {
    spelled: word in ("true", "yes", "on")
    for word in ("true", "yes", "on", "false", "no", "off")
    for spelled in (word, word.capitalize(), word.upper())
}
_NUMBERS_1_1: Final[tuple[tuple[str, Callable[[str], float]], ...]] = (
    (r"[-+]?0b[01_]+", lambda digits: int(digits.replace("b", "b0"), 2)),  # PyYAML fails on 0b_
    (r"[-+]?0x[0-9a-fA-F_]+", lambda digits: int(digits.replace("x", "x0"), 16)),
    (r"[-+]?0[0-7_]+", lambda digits: int(digits, 8)),
    (r"[-+]?(?:0|[1-9][0-9_]*)", int),
    (r"[-+]?[0-9][0-9_]*\.[0-9_]*(?:[eE][-+][0-9]+)?", float),
    (r"\.[0-9][0-9_]*(?:[eE][-+][0-9]+)?", float),
    (r"[-+]?[1-9][0-9_]*(?::[0-5]?[0-9])+", lambda digits: _sexagesimal(digits)),
    (r"[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*", lambda digits: _sexagesimal(digits)),
    (r"[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)", lambda word: float(word.replace(".", ""))),
)
"""The patterns of https://yaml.org/type/int.html and float.html, as implemented by PyYAML."""
_COMPARED: Final = tuple(f"tag:yaml.org,2002:{kind}" for kind in ("bool", "int", "float", "str"))
_NO_DIGITS: Final = re.compile(r"[-+]?(?:0[box])?[._]+(?:[eE][-+][0-9]+)?")
"""Strings such as ``0x_`` and ``._``, which ruamel.yaml resolves as numbers but cannot parse."""
_TAG: Final = re.compile(r"(?:&\S+\s+)?!")


def read_yaml(text: str) -> tuple[list[Any], tuple[str, ...]]:
    """Parse YAML, and return its documents and any ambiguity warnings. Raises ValueError."""
    yaml = bounded_yaml()
    yaml.Constructor = _Constructor
    try:
        return list(yaml.load_all(text)), tuple(yaml.constructor.warnings)
    except MarkedYAMLError as error:
        raise ValueError(describe_error(error)) from None


def write_yaml(values: Mapping[str, Any]) -> str:
    """Serialize settings so that YAML 1.1 and 1.2 parsers read the same values."""
    yaml = YAML(pure=True)
    yaml.Representer = _Representer
    stream = io.StringIO()
    yaml.dump(values, stream)
    return stream.getvalue()


def in_yaml_1_1(text: str) -> Any:
    """Return the YAML 1.1 value of a plain scalar: a boolean, a number or the unchanged string."""
    if text in _BOOLEANS_1_1:
        return _BOOLEANS_1_1[text]
    for pattern, number in _NUMBERS_1_1:
        if re.fullmatch(pattern, text):
            return number(text.replace("_", ""))
    return text


def _sexagesimal(digits: str) -> float:
    """Parse a base-60 number. For example, 12:30 is 750."""
    number: float = 0
    for part in digits.lstrip("+-").split(":"):
        number = min(number, 1e300)  # Unbounded integers would make the loop quadratic.
        number = number * 60 + (float(part) if "." in part else int(part))
    return -number if digits.startswith("-") else number


class _Constructor(SafeConstructor):
    """A constructor that collects warnings about scalars that YAML 1.1 reads differently."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.warnings: list[str] = []

    def construct_document(self, node: Any) -> Any:
        for each, is_name in _plain_scalars(node, set()):
            value, value_1_1 = self.construct_object(each), in_yaml_1_1(each.value)
            # Comparing reprs distinguishes 1, True and 1.0, and makes NaN equal to itself.
            if repr(value) != repr(value_1_1):
                problem, advice = _describe_ambiguity(each.value, value, value_1_1)
                advice = "put it in quotes" if is_name else advice
                self.warnings.append(f"line {each.start_mark.line + 1} has {problem}: {advice}")
        return super().construct_document(node)

    def construct_object(self, node: Any, deep: bool = False) -> Any:
        try:
            return super().construct_object(node, deep)
        except ValueError, LookupError, AttributeError:
            if not (isinstance(node, ScalarNode) and _has_tag(node)):
                raise
        # Raised outside the handler, because the original error shows the value
        raise ValueError(f"a value does not match its tag (at line {node.start_mark.line + 1})")

    def construct_yaml_int(self, node: Any) -> Any:
        text = self.construct_scalar(node)
        return text if _NO_DIGITS.fullmatch(text) else super().construct_yaml_int(node)

    def construct_yaml_float(self, node: Any) -> Any:
        text = self.construct_scalar(node)
        return text if _NO_DIGITS.fullmatch(text) else super().construct_yaml_float(node)

    def construct_yaml_timestamp(self, node: Any, values: Any = None) -> Any:
        try:
            return with_text(super().construct_yaml_timestamp(node), node.value)
        except ValueError, OverflowError:  # It only looks like a date, as 0000-00-00 does.
            return node.value


_Constructor.add_constructor("tag:yaml.org,2002:int", _Constructor.construct_yaml_int)
_Constructor.add_constructor("tag:yaml.org,2002:float", _Constructor.construct_yaml_float)
_Constructor.add_constructor("tag:yaml.org,2002:timestamp", _Constructor.construct_yaml_timestamp)
# The values = and << are strings in YAML 1.2, but ruamel.yaml gives them their YAML 1.1 tags.
_Constructor.add_constructor("tag:yaml.org,2002:value", _Constructor.construct_yaml_str)
_Constructor.add_constructor("tag:yaml.org,2002:merge", _Constructor.construct_yaml_str)


def _describe_ambiguity(written: str, value: Any, value_1_1: Any) -> tuple[str, str]:
    """Return how YAML 1.1 and 1.2 disagree about a scalar, and how to write it unambiguously.

    Only boolean words are quoted in the result, because warnings are logged and any other value may
    be a secret.
    """
    if isinstance(value_1_1, bool):
        boolean = json.dumps(value_1_1)
        problem = f"{written}, which is a string in YAML 1.2 but {boolean} in YAML 1.1"
        return problem, f"write {boolean}, or put it in quotes"
    if isinstance(value, str):
        return "a string that is a number in YAML 1.1", "put it in quotes"
    if isinstance(value_1_1, str):
        return "a number that is a string in YAML 1.1", "put it in quotes if it is a string"
    advice = "put it in quotes if it is a string, or write it in decimal if it is octal"
    return "a number that is octal in YAML 1.1", advice


def _has_tag(node: ScalarNode) -> bool:
    return _TAG.match(node.start_mark.buffer, node.start_mark.pointer) is not None


def _plain_scalars(
    node: Node, seen: set[int], is_name: bool = False
) -> Iterator[tuple[ScalarNode, bool]]:
    """Yield each unquoted, untagged string, number or boolean, and whether it is a mapping key."""
    if id(node) in seen:  # an alias
        return
    seen.add(id(node))
    if isinstance(node, ScalarNode):
        if node.style is None and not _has_tag(node) and str(node.tag) in _COMPARED:
            yield node, is_name
    else:
        for each in node.value:
            if isinstance(each, tuple):
                name, each = each
                yield from _plain_scalars(name, seen, is_name=True)
            yield from _plain_scalars(each, seen)


class _Representer(RoundTripRepresenter):
    """A representer whose output has the same meaning in YAML 1.1."""

    def represent_str(self, data: str) -> ScalarNode:
        style = None if isinstance(in_yaml_1_1(data), str) else "'"
        if set(data) & set("\x85\u2028\u2029"):  # These are line breaks in YAML 1.1.
            style = '"'
        return self.represent_scalar("tag:yaml.org,2002:str", data, style=style)

    def represent_float(self, data: float) -> ScalarNode:
        """Always write a decimal point, which YAML 1.1 requires even in 1e-07."""
        text = repr(data)
        return self.represent_scalar(
            "tag:yaml.org,2002:float", text if "." in text else text.replace("e", ".0e")
        )


_Representer.add_representer(str, _Representer.represent_str)
_Representer.add_representer(float, _Representer.represent_float)
