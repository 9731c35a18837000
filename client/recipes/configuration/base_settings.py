"""Conversion of stored settings to the input of a pydantic-settings model.

A release from a ``.env`` file holds strings under lowercased names, nested on ``__``. This module
restores the file's variables and passes them to pydantic-settings' own ``.env`` source.

A release does not record its file format, so its shape decides how it is read:

- Settings that a ``.env`` file could have produced are read as that file.
- In all other settings, the names that the model reads directly keep their values unchanged. The
  remaining names are still matched like variables, because only one layer may be a ``.env`` file.
"""

import inspect
from collections.abc import Iterator, Mapping
from itertools import takewhile
from typing import Any, Final

from pydantic import AliasPath
from pydantic.fields import FieldInfo
from pydantic_settings import BaseSettings, DotEnvSettingsSource, EnvSettingsSource

from ....base.internals import require
from ...errors import SettingsError
from ...runtime import events
from ..mirroring.decoding import adapter
from .env_file import NESTED
from .field_names import aliases, input_names, member, respelled, union_members
from .paths import Steps
from .values import check_no_embedded_reference, is_reference, merged

_NOT_TEXT: Final = (bool, float, int)
_CONSTRUCTOR_OPTIONS: Final = frozenset(
    name for name in inspect.signature(BaseSettings.__init__).parameters if name.startswith("_")
)
# The module that defines parse_env_vars depends on the version of pydantic-settings.
_SOURCES: Final[Any] = inspect.getmodule(EnvSettingsSource)
require("pydantic-settings", _SOURCES, "parse_env_vars")
require("pydantic-settings", DotEnvSettingsSource, "_extract_field_info", "_field_is_complex")


def model_input(model: type[BaseSettings], values: Mapping[str, Any]) -> dict[str, Any]:
    """Return settings under the names and in the form that a model reads. Raises SettingsError."""
    check_no_embedded_reference(values)  # pydantic-settings would decode it, and keep it
    try:
        return _Variables(model).convert(values)
    except ValueError as error:  # pydantic-settings names the field. The cause holds the value.
        raise SettingsError(f"{error}: the value must be JSON") from None


def input_steps(model: type[BaseSettings], steps: Steps) -> Steps:
    """Return the path in a model's input that a path from a ``.env`` file sets, if there is one."""
    names = [str(step) for step in takewhile(lambda step: isinstance(step, str), steps)]
    variables = _Variables(model)
    for count in range(len(names), 0, -1):
        if located := variables.locate(NESTED.join(names[:count]).lower())[1]:
            return (*located, *steps[count:])
    return steps


class SettingsAdapter:
    """A stand-in for a model's ``TypeAdapter`` that validates settings in their stored form."""

    def __init__(self, model: type[BaseSettings]) -> None:
        self._model = model
        self._adapter = adapter(model)
        self.dump_python = self._adapter.dump_python

    @property
    def core_schema(self) -> Mapping[str, Any]:
        """The model's core schema, which a deferred model builds on first use."""
        schema: Mapping[str, Any] = self._adapter.core_schema
        return schema

    def validate_python(self, values: Mapping[str, Any], **options: Any) -> Any:
        """Return an instance of the model. Raises SettingsError or pydantic's ValidationError."""
        arguments = model_input(self._model, values)
        for name in arguments:
            if name in _CONSTRUCTOR_OPTIONS:  # For example, _env_file would read a local file.
                raise SettingsError(f"{name} is an option of pydantic-settings; rename the setting")
        return self._adapter.validate_python(arguments, **options)


class _Variables(DotEnvSettingsSource):
    """pydantic-settings' ``.env`` source, with variables from a release instead of a file."""

    def __init__(self, model: type[BaseSettings]) -> None:
        super().__init__(model, env_file=None)
        self._fields = model.model_fields
        self._direct = {
            key: field for name, field in self._fields.items() for key in input_names(name, field)
        }
        """The field for each name that validation reads."""
        self._variables = [
            (variable, key, field)
            for name, field in self._fields.items()
            for key, variable, _ in self._extract_field_info(field, name)
        ]
        self._maybe_native: set[str] = set()
        """The strings in sections that may equally come from a YAML or JSON file."""

    def convert(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """Return the input of the model. If two names set one field, the later name wins."""
        is_file = _is_env_file(values) and not self._prefers_field_names(values)
        unprefixed = self._unprefixed(values) if is_file else []
        variables: dict[str, str] = {}
        before: dict[str, Any] = {}
        typed: dict[str, Any] = {}
        after: dict[str, Any] = {}
        set_by_variables: set[str] = set()
        for name, value in values.items():
            if name not in unprefixed and not self._is_variable(name, value, is_file=is_file):
                field = self._direct.get(name)
                kept = respelled(field.annotation, value) if field else value
                (after if name in set_by_variables else before)[name] = kept
                continue
            for variable, leaf in _flattened(name, value):
                spelled, path, annotation = self.locate(variable)
                set_by_variables.update(path[:1])
                if not isinstance(leaf, str):
                    _put(typed, path or [variable], respelled(annotation, leaf))
                    continue
                variables[spelled if self.case_sensitive else variable] = leaf
                if name in self._direct and variable != name and annotation not in _NOT_TEXT:
                    self._maybe_native.add(leaf)
        self.env_vars = _SOURCES.parse_env_vars(
            variables, self.case_sensitive, self.env_ignore_empty, self.env_parse_none_str
        )
        converted = merged([before, self(), typed, after])
        self._warn_of_ignored([name for name in unprefixed if name not in converted])
        return converted

    def decode_complex_value(self, field_name: str, field: FieldInfo, value: Any) -> Any:
        """Decode JSON, but keep text that the model may accept as it is."""
        has_field = isinstance(field, FieldInfo)  # None for the values of a dict
        try:
            decoded = super().decode_complex_value(field_name, field, value)
        except TypeError, ValueError:
            if has_field and not self._field_is_complex(field)[0] and not is_reference(value):
                raise  # An AliasPath would find nothing in the text, and use the default.
            return value
        if not has_field:
            is_text = value in self._maybe_native and not isinstance(decoded, list | dict)
        else:  # A number is invalid for a field such as ``str | list[str]``, but its text is valid.
            simple = self._simple_types(field)
            takes_text = simple == [str] or (not simple and self._has_parser(field))
            is_text = isinstance(decoded, int | float) and takes_text
        return value if is_text else decoded

    def _is_variable(self, name: Any, value: Any, *, is_file: bool) -> bool:
        """Return whether a top-level setting is read as one or more variables."""
        if not _is_env_name(name):
            return False
        variables = [variable for variable, _ in _flattened(name, value)]
        is_known = self._is_known(name, value)
        field = self._direct.get(name)
        if field is None:
            prefix = self.env_prefix.lower()
            has_prefix = bool(prefix) and all(each.startswith(prefix) for each in variables)
            if value == "" and self.config.get("extra") == "allow" and not has_prefix:
                # pydantic-settings drops an empty extra variable.
                return is_known or bool(is_file and self.env_ignore_empty)
            return is_known or (is_file and (isinstance(value, str) or has_prefix))
        if not is_known or (self._is_also_nested(name) and self._reads_text(name)):
            return False
        if isinstance(value, str):
            return is_file or (value.lstrip().startswith(("[", "{")) and not self._reads_text(name))
        nests = self.env_nested_delimiter == NESTED and self._field_is_complex(field)[0]
        return is_file and nests

    def _is_also_nested(self, name: str) -> bool:
        """Return whether a name such as ``db_host`` would also set ``host`` in the field ``db``."""
        delimiter = self.env_nested_delimiter
        return bool(delimiter) and any(
            name.startswith(f"{variable}{delimiter}".lower()) and self._field_is_complex(field)[0]
            for variable, _, field in self._variables
        )

    def locate(self, variable: str) -> tuple[str, list[str], Any]:
        """Return a lowercased variable's spelling, path in the model's input, and annotation.

        The path is empty if no field reads the variable.
        """
        for spelled, key, field in sorted(self._variables, key=lambda each: each[0] != variable):
            if variable == spelled.lower():
                return spelled, [key], field.annotation
        delimiter = self.env_nested_delimiter
        for spelled, key, field in self._variables if delimiter else ():
            start = f"{spelled}{delimiter}".lower()
            if delimiter and variable.startswith(start):
                path, annotation = [key], field.annotation
                rest = variable.removeprefix(start)
                for part in rest.split(delimiter.lower(), getattr(self, "maxsplit", -1)):
                    name, annotation = member(annotation, part)
                    path.append(name)
                return delimiter.join([spelled, *path[1:]]), path, annotation
        if variable.startswith(self.env_prefix.lower()):
            return self.env_prefix + variable[len(self.env_prefix) :], [], Any
        return variable, [], Any

    def _unprefixed(self, values: Mapping[str, Any]) -> list[str]:
        """Return the field names that lack ``env_prefix``, if other settings have the prefix."""
        if not self._uses_prefix(values):
            return []
        return [
            name
            for name, value in values.items()
            if name in self._fields and not self._is_known(name, value)
        ]

    def _prefers_field_names(self, values: Mapping[str, Any]) -> bool:
        """Return whether the settings name fields without ``env_prefix``, and none with it."""
        return (
            bool(self.env_prefix)
            and any(name in self._fields and not aliases(self._fields[name]) for name in values)
            and not self._uses_prefix(values)
        )

    def _uses_prefix(self, values: Mapping[str, Any]) -> bool:
        """Return whether a name can only be a field's variable with ``env_prefix``."""
        prefix = self.env_prefix.lower()
        return bool(prefix) and any(
            name not in self._direct and variable.startswith(prefix) and self.locate(variable)[1]
            for name, value in values.items()
            for variable, _ in _flattened(name, value)
        )

    def _is_known(self, name: str, value: Any) -> bool:
        """Return whether a field reads one of a setting's variables."""
        return any(self.locate(variable)[1] for variable, _ in _flattened(name, value))

    def _warn_of_ignored(self, names: list[str]) -> None:
        if names:
            events.settings_doubtful(
                f"settings for {self.settings_cls.__name__}",
                f"ignored {', '.join(names)}, because other names have the model's env_prefix "
                f"{self.env_prefix!r}; add the prefix to use them",
            )

    def _reads_text(self, key: str) -> bool:
        """Return whether a field accepts a string, or has a validator that may parse one."""
        field = self._direct[key]
        if any(isinstance(each, AliasPath) and each.path[0] == key for each in aliases(field)):
            return False  # The field reads a part of the value.
        return bool(self._simple_types(field)) or self._has_parser(field)

    def _has_parser(self, field: FieldInfo) -> bool:
        """Return whether a field has a validator that receives the raw input."""
        names = {"*", *(name for name, each in self._fields.items() if each is field)}
        decorators = self.settings_cls.__pydantic_decorators__
        return any(hasattr(each, "json_schema_input_type") for each in field.metadata) or any(
            each.info.mode != "after" and names & set(each.info.fields)
            for each in decorators.field_validators.values()
        )

    def _simple_types(self, field: FieldInfo) -> list[Any]:
        """Return the types of a field, other than None, that are not written as JSON."""
        return [
            each
            for each in union_members(field.annotation)
            if each is not type(None) and not self.field_is_complex(FieldInfo.from_annotation(each))
        ]


def _is_env_name(name: Any) -> bool:
    return isinstance(name, str) and name == name.lower() and NESTED not in name


def _is_env_file(values: Mapping[str, Any]) -> bool:
    """Return whether ``load_settings`` could have read these settings from a ``.env`` file."""
    return all(
        _is_env_name(name) and all(isinstance(leaf, str) for _, leaf in _flattened(name, value))
        for name, value in values.items()
    )


def _flattened(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the variables of a setting. A section that has other kinds of names stays whole."""
    is_section = isinstance(value, Mapping) and value and all(map(_is_env_name, value))
    if is_section and not name.endswith("_"):  # "a___b" is split into "a" and "_b".
        for inner, each in value.items():
            yield from _flattened(f"{name}{NESTED}{inner}", each)
    else:
        yield name, value


def _put(section: dict[str, Any], path: list[str], value: Any) -> None:
    for name in path[:-1]:
        if not isinstance(section.get(name), dict):
            section[name] = {}
        section = section[name]
    section[path[-1]] = value
