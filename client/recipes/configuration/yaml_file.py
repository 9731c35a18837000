"""Settings as a YAML file: YAML 1.2, where ``no`` is a text, and ``010`` a ten.

Many readers, PyYAML and Spring's among them, still follow YAML 1.1, where these are false and an
eight. So reading remarks on what they take for something else, and writing puts it in quotes.
"""

from __future__ import annotations

import io
import json
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from ruamel.yaml import YAML
from ruamel.yaml.constructor import SafeConstructor
from ruamel.yaml.error import MarkedYAMLError
from ruamel.yaml.nodes import Node, ScalarNode
from ruamel.yaml.representer import RoundTripRepresenter

from ....yaml_tabs import TabScanner
from .yaml_problems import explained

_BOOLEANS_1_1: Final = {
    spelled: word in ("true", "yes", "on")
    for word in ("true", "yes", "on", "false", "no", "off")
    for spelled in (word, word.capitalize(), word.upper())
}
_NUMBERS_1_1: Final[tuple[tuple[str, Callable[[str], float]], ...]] = (
    (r"[-+]?0b[01_]+", lambda digits: int(digits.replace("b", "b0"), 2)),  # PyYAML fails at 0b_
    (r"[-+]?0x[0-9a-fA-F_]+", lambda digits: int(digits.replace("x", "x0"), 16)),
    (r"[-+]?0[0-7_]+", lambda digits: int(digits, 8)),
    (r"[-+]?(?:0|[1-9][0-9_]*)", int),
    (r"[-+]?[0-9][0-9_]*\.[0-9_]*(?:[eE][-+][0-9]+)?", float),
    (r"\.[0-9][0-9_]*(?:[eE][-+][0-9]+)?", float),
    (r"[-+]?[1-9][0-9_]*(?::[0-5]?[0-9])+", lambda digits: _sexagesimal(digits)),
    (r"[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*", lambda digits: _sexagesimal(digits)),
    (r"[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)", lambda word: float(word.replace(".", ""))),
)
"""Those of https://yaml.org/type/int.html and float.html, as PyYAML has them."""
_COMPARED: Final = tuple(f"tag:yaml.org,2002:{kind}" for kind in ("bool", "int", "float", "str"))
_NO_DIGITS: Final = re.compile(r"[-+]?(?:0[box])?[._]+(?:[eE][-+][0-9]+)?")
"""Texts such as 0x_ and ._ that ruamel.yaml takes for numbers, and then cannot read."""
_TAG: Final = re.compile(r"(?:&\S+\s+)?!")


def read_yaml(text: str) -> tuple[Any, tuple[str, ...]]:
    """Return what a file has, and remarks on it. Raises ValueError."""
    yaml = YAML(typ="safe", pure=True)
    yaml.Scanner = TabScanner
    yaml.Constructor = _Constructor
    try:
        return yaml.load(text), tuple(yaml.constructor.remarks)
    except MarkedYAMLError as error:
        raise ValueError(explained(error, text)) from None


def write_yaml(values: Mapping[str, Any]) -> str:
    """Return a file that means the same in YAML 1.1 and 1.2."""
    yaml = YAML(pure=True)
    yaml.Representer = _Representer
    stream = io.StringIO()
    yaml.dump(values, stream)
    return stream.getvalue()


def in_yaml_1_1(text: str) -> Any:
    """Return what a text without quotes is in YAML 1.1, if it is a truth value or a number."""
    if text in _BOOLEANS_1_1:
        return _BOOLEANS_1_1[text]
    for pattern, number in _NUMBERS_1_1:
        if re.fullmatch(pattern, text):
            return number(text.replace("_", ""))
    return text


def _sexagesimal(digits: str) -> float:
    """Return a number whose parts count 60 times the next ones: 12:30 is 750."""
    number: float = 0
    for part in digits.lstrip("+-").split(":"):
        number = number * 60 + (float(part) if "." in part else int(part))
    return -number if digits.startswith("-") else number


class _Constructor(SafeConstructor):
    """Remarks on what YAML 1.1 reads otherwise."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.remarks: list[str] = []

    def construct_document(self, node: Any) -> Any:
        for each, is_name in _plain_scalars(node, set()):
            here, there = self.construct_object(each), in_yaml_1_1(each.value)
            if repr(here) != repr(there):  # 1 is neither true nor 1.0, and .nan is .nan
                problem, advice = _remark(each.value, here, there)
                advice = "put it in quotes" if is_name else advice
                self.remarks.append(f"line {each.start_mark.line + 1} has {problem}: {advice}")
        return super().construct_document(node)

    def construct_yaml_int(self, node: Any) -> Any:
        text = self.construct_scalar(node)
        return text if _NO_DIGITS.fullmatch(text) else super().construct_yaml_int(node)

    def construct_yaml_float(self, node: Any) -> Any:
        text = self.construct_scalar(node)
        return text if _NO_DIGITS.fullmatch(text) else super().construct_yaml_float(node)


_Constructor.add_constructor("tag:yaml.org,2002:int", _Constructor.construct_yaml_int)
_Constructor.add_constructor("tag:yaml.org,2002:float", _Constructor.construct_yaml_float)


def _remark(written: str, here: Any, there: Any) -> tuple[str, str]:
    """Say how two versions of YAML read a value, and how it is written for both.

    Of numbers, only octal ones are shown: what a remark says is logged, and a value may be secret.
    """
    if isinstance(there, bool):
        right = json.dumps(there)
        problem = f"{written}, a text here, and {right} in YAML 1.1"
        return problem, f"write {right}, or put it in quotes"
    if isinstance(here, str):
        return "a text that is a number in YAML 1.1", "put it in quotes"
    if isinstance(there, str):
        return "a number that is a text in YAML 1.1", "put it in quotes if it is one"
    advice = "put it in quotes if it is a text, or write it in decimal if it is octal"
    return "a number that is octal in YAML 1.1", advice


def _plain_scalars(
    node: Node, seen: set[int], is_name: bool = False
) -> Iterator[tuple[ScalarNode, bool]]:
    """Yield texts, numbers and truth values that have neither quotes nor a tag.

    With each comes whether it is the name of a value.
    """
    if id(node) in seen:  # an alias
        return
    seen.add(id(node))
    if isinstance(node, ScalarNode):
        has_tag = _TAG.match(node.start_mark.buffer, node.start_mark.pointer)
        if node.style is None and not has_tag and str(node.tag) in _COMPARED:
            yield node, is_name
    else:
        for each in node.value:
            if isinstance(each, tuple):
                name, each = each
                yield from _plain_scalars(name, seen, is_name=True)
            yield from _plain_scalars(each, seen)


class _Representer(RoundTripRepresenter):
    """Puts texts in quotes that YAML 1.1 would not read as they are."""

    def represent_str(self, data: str) -> ScalarNode:
        style = None if isinstance(in_yaml_1_1(data), str) else "'"
        if set(data) & set("\x85\u2028\u2029"):  # line ends, there
            style = '"'
        return self.represent_scalar("tag:yaml.org,2002:str", data, style=style)

    def represent_float(self, data: float) -> ScalarNode:
        """YAML 1.1 wants a point in 1e-07, too."""
        text = repr(data)
        return self.represent_scalar(
            "tag:yaml.org,2002:float", text if "." in text else text.replace("e", ".0e")
        )


_Representer.add_representer(str, _Representer.represent_str)
_Representer.add_representer(float, _Representer.represent_float)
