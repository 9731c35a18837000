"""Reading and writing of settings as YAML, for both YAML 1.1 and YAML 1.2."""

import io
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from ruamel.yaml import YAML
from ruamel.yaml.constructor import SafeConstructor
from ruamel.yaml.error import MarkedYAMLError
from ruamel.yaml.nodes import MappingNode, ScalarNode
from ruamel.yaml.reader import Reader
from ruamel.yaml.representer import RoundTripRepresenter

from ...base.internals import require
from ...base.text.yaml_limits import bounded_yaml
from ...base.text.yaml_problems import describe_error
from ..timestamps import with_text
from .yaml_scalars import Scalar, readings

require("ruamel.yaml", SafeConstructor, "construct_object", "flatten_mapping")
require("ruamel.yaml", Reader("text").get_mark(), "buffer", "pointer")

_TIMESTAMP: Final = "tag:yaml.org,2002:timestamp"
_INTEGER: Final = "tag:yaml.org,2002:int"
_GUESSED: Final = (_INTEGER, *(f"tag:yaml.org,2002:{kind}" for kind in ("bool", "float", "str")))
"""The tags whose patterns differ between the versions of YAML."""
_TAG: Final = re.compile(r"(?:&\S+\s+)?!\S")


def read_yaml(text: str) -> list[Any]:
    """Parse YAML, and return its documents that are not empty. Raises ValueError.

    An unquoted scalar that may be a boolean, a number or a timestamp is returned as a ``Scalar``.
    """
    yaml = bounded_yaml()
    yaml.Constructor = _Constructor
    try:
        return [each for each in yaml.load_all(text) if each is not None]
    except MarkedYAMLError as error:
        raise ValueError(describe_error(error)) from None


def write_yaml(values: Mapping[str, Any]) -> str:
    """Serialize settings so that YAML 1.1 and 1.2 parsers read the same values."""
    yaml = YAML(pure=True)
    yaml.Representer = _Representer
    stream = io.StringIO()
    yaml.dump(values, stream)
    return stream.getvalue()


class _Constructor(SafeConstructor):
    """A constructor that leaves the meaning of unquoted scalars open."""

    def construct_object(self, node: Any, deep: bool = False) -> Any:
        if not isinstance(node, ScalarNode):
            return super().construct_object(node, deep)
        if _TAG.match(node.start_mark.buffer, node.start_mark.pointer):
            return self._construct_tagged(node)
        if node.style is None and str(node.tag) in _GUESSED:
            # ruamel.yaml's own guess also follows the %YAML directives of other documents
            value, value_1_1 = readings(node.value, self.loader.version)
        elif str(node.tag) == _TIMESTAMP:
            value = value_1_1 = super().construct_object(node)
        else:
            return super().construct_object(node)
        if isinstance(value, str) and isinstance(value_1_1, str):
            return value
        return Scalar(
            node.value, node.start_mark.line + 1, node.start_mark.pointer, value, value_1_1
        )

    def _construct_tagged(self, node: ScalarNode) -> Any:
        line = node.start_mark.line + 1
        if str(node.tag) == _INTEGER:  # The tag does not say whether 0644 is octal.
            meanings = readings(node.value, self.loader.version)
            scalar = Scalar(node.value, line, node.start_mark.pointer, *meanings)
            if type(scalar.value) is type(scalar.value_1_1) is int:
                return scalar if scalar.is_ambiguous else scalar.value
        with suppress(ValueError, LookupError, AttributeError):  # These errors show the value.
            return super().construct_object(node)
        raise ValueError(f"a value does not match its tag (at line {line})")

    def flatten_mapping(self, node: MappingNode) -> None:
        """Reject duplicate keys, which ruamel.yaml overlooks in a mapping that has a merge key."""
        own_count = len(node.value)
        own = [name for name, _ in node.value if str(name.tag) != "tag:yaml.org,2002:merge"]
        super().flatten_mapping(node)
        if len(own) == own_count:
            return
        seen = set()
        for name in (each for each in own if isinstance(each, ScalarNode)):
            if (key := self.construct_object(name)) in seen:
                line = name.start_mark.line + 1
                raise ValueError(f'found duplicate key "{key}" (at line {line})')
            seen.add(key)

    def construct_yaml_timestamp(self, node: Any, values: Any = None) -> Any:
        try:
            return with_text(super().construct_yaml_timestamp(node), node.value)
        except ValueError, OverflowError:  # It only looks like a date, as 0000-00-00 does.
            return node.value


_Constructor.add_constructor(_TIMESTAMP, _Constructor.construct_yaml_timestamp)
# The values = and << are strings in YAML 1.2, but ruamel.yaml gives them their YAML 1.1 tags.
_Constructor.add_constructor("tag:yaml.org,2002:value", _Constructor.construct_yaml_str)
_Constructor.add_constructor("tag:yaml.org,2002:merge", _Constructor.construct_yaml_str)


class _Representer(RoundTripRepresenter):
    """A representer whose output has the same meaning in YAML 1.1."""

    def represent_str(self, data: str) -> ScalarNode:
        is_text = all(isinstance(each, str) for each in readings(data))
        style = None if is_text else "'"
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
