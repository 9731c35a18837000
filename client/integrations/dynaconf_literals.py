"""Literal strings for dynaconf, which has no escape syntax.

dynaconf parses a value again whenever it writes the value's section: for an environment variable,
a validator, ``from_env`` or a copy. Bypassing the first parse is therefore not enough, and a
``str`` subclass or a lazy value would be visible to applications. Instead, :func:`literal` records
plain strings by identity, and wrappers around dynaconf's parser and merge functions skip exactly
those objects. An equal string from a file or an environment variable is parsed as usual.
"""

import copy
import sys
import threading
from collections.abc import Callable, Iterable, Mapping
from functools import partial, wraps
from typing import Any, Final

from dynaconf import base, validator
from dynaconf.loaders.base import SourceMetadata
from dynaconf.utils import parse_conf

from ...base.internals import require
from ..errors import SettingsError
from .dynaconf_errors import validate_discreetly

require("dynaconf", parse_conf, "Lazy", "converters", "parse_with_toml")
require("dynaconf", base, "UPPER_DEFAULT_SETTINGS")

IDENTIFIER: Final = "etcd_pinwheel"
"""The loader's name in dynaconf's source metadata."""
OPTIONS: Final = "ETCD_FOR_DYNACONF"
MERGE_MARKERS: Final = ("dynaconf_merge", "dynaconf_merge_unique")

_MASKED: Final = {f"\0{marker}": marker for marker in MERGE_MARKERS}
_PROBE: Final = "@\0probe"
_OTHER_ARGUMENTS: Final = frozenset(
    {"ENVIRONMENT", "FILTER_STRATEGY", "FRESH", "POST_HOOKS", "SETTINGS_FILES"}
)
"""Constructor arguments of dynaconf that have no ``*_FOR_DYNACONF`` form."""

_literals: Final[dict[str, str]] = {}
"""The one literal object for each text. Only text that dynaconf would change is recorded."""
_literals_lock: Final = threading.RLock()
_option_like_names: Final[set[str]] = set()


def literal(value: Any) -> Any:
    """Return an equal value whose strings dynaconf leaves unchanged. Raises SettingsError."""
    if isinstance(value, Mapping):
        return {
            literal(name) if name in MERGE_MARKERS else name: literal(inner)
            for name, inner in value.items()
        }
    if type(value) in (list, tuple):
        return type(value)(map(literal, value))
    if not isinstance(value, str) or not _would_change(value):
        return value
    for owner, name, _ in _WRAPPERS:
        if not hasattr(owner, name):
            raise SettingsError(
                "this version of dynaconf cannot keep values from etcd literal, because it has no"
                f" {name!r}; install dynaconf 3.3"
            )
    private = _copy(value)
    if private is _copy(value):  # The interpreter may share all strings of one character.
        return value
    with _literals_lock:
        return _literals.setdefault(private, private)


def release_unused_literals() -> None:
    """Drop the strings that only the record refers to, such as rotated secrets."""
    with _literals_lock:
        # Strings have no weak references. The probe shows the count of an unused entry.
        literal(_PROBE)
        counts = [(text, sys.getrefcount(text)) for text in list(_literals)]
        unused = next(count for text, count in counts if text == _PROBE)
        for text, count in counts:
            if count <= unused and text not in MERGE_MARKERS:  # A merge may be masking a marker.
                del _literals[text]


def is_token(value: Any) -> bool:
    """Return whether a value starts with a dynaconf token, such as ``@format``."""
    return isinstance(value, str) and value.partition(" ")[0] in parse_conf.converters


def _would_change(text: str) -> bool:
    # Any word can become a token, because applications may add converters later.
    if text.startswith("@") or text in MERGE_MARKERS:
        return True
    try:
        return bool(parse_conf.parse_with_toml(text) != text)
    except ValueError, RecursionError:
        return True


def _copy(text: str) -> str:
    return "".join([text, ""])


def _is_literal(value: Any) -> bool:
    return isinstance(value, str) and _literals.get(value) is value


def _skip_literals(parse: Callable[..., Any], data: Any, *args: Any, **kwargs: Any) -> Any:
    return data if _is_literal(data) else parse(data, *args, **kwargs)


def _keep_result(evaluate: Callable[..., Any], lazy: Any, *args: Any, **kwargs: Any) -> Any:
    """Evaluate a template such as ``@format {this.X}``, and make tokens in its result literal.

    The result may start with published text, and validators write results back to the settings.
    """
    result = evaluate(lazy, *args, **kwargs)
    return _literal_tokens(result) if _uses_loader(getattr(lazy, "settings", None)) else result


def _keep_cast(
    validate: Callable[..., Any], rule: Any, /, settings: Any, *args: Any, **kwargs: Any
) -> Any:
    """Run a validator, and make tokens in the result of its cast literal.

    dynaconf writes the result back, and a cast such as ``str.split`` may return published text.
    """
    cast = getattr(rule, "cast", None)
    if cast and cast is not getattr(validator, "DEFAULT_CAST", None) and _uses_loader(settings):
        rule = copy.copy(rule)  # Other settings objects may share the validator.
        rule.cast = lambda value: _literal_tokens(cast(value))
    return validate(rule, settings, *args, **kwargs)


def _hide_secrets(
    validate: Callable[..., Any], rule: Any, /, settings: Any, *args: Any, **kwargs: Any
) -> Any:
    run = partial(validate, rule, settings, *args, **kwargs)
    return validate_discreetly(run, rule, settings) if _uses_loader(settings) else run()


def _uses_loader(settings: Any) -> bool:
    return isinstance(settings, base.Settings | base.LazySettings) and OPTIONS in settings.store


def _literal_tokens(value: Any) -> Any:
    if type(value) is dict:
        return {name: _literal_tokens(inner) for name, inner in value.items()}
    if type(value) in (list, tuple):
        return type(value)(map(_literal_tokens, value))
    return literal(value) if isinstance(value, str) and value.startswith("@") else value


def _mask_markers(merge: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
    """Merge values while their literal merge markers are masked, because dynaconf uses ``==``."""
    if not any(marker in _literals for marker in MERGE_MARKERS):
        return merge(*args, **kwargs)

    def mask(text: str) -> str:
        return f"\0{text}" if text in MERGE_MARKERS and _is_literal(text) else text

    def unmask(text: str) -> str:
        return _literals.get(_MASKED.get(text, ""), text)

    touched = [*args, *kwargs.values()]
    _replace_strings(touched, mask)
    try:
        touched.append(merge(*args, **kwargs))
        return touched[-1]
    finally:
        _replace_strings(touched, unmask)


def _replace_strings(value: Any, replace: Callable[[str], str]) -> None:
    """Replace names and list items in place, without evaluating dynaconf's lazy values."""
    if isinstance(value, dict):
        items = list(dict.items(value))
        renamed = [(replace(name) if type(name) is str else name, each) for name, each in items]
        if any(old[0] is not new[0] for old, new in zip(items, renamed, strict=True)):
            dict.clear(value)
            dict.update(value, renamed)
        for _, inner in items:
            _replace_strings(inner, replace)
    elif isinstance(value, list | tuple):
        for position, inner in enumerate(value):
            if type(inner) is str and isinstance(value, list):
                list.__setitem__(value, position, replace(inner))
            else:
                _replace_strings(inner, replace)


def note_published(names: Iterable[str]) -> None:
    """Record the top-level names that dynaconf's constructor would mistake for its options."""
    for name in map(str.upper, names):
        if name in _OTHER_ARGUMENTS or f"{name}_FOR_DYNACONF" in base.UPPER_DEFAULT_SETTINGS:
            _option_like_names.add(name)


def _construct(init: Callable[..., None], settings: Any, /, *args: Any, **kwargs: Any) -> None:
    """Construct a settings object, without reading published settings as options.

    ``from_env(keep=True)`` and ``dynaconf_clone`` pass all options and settings as arguments, where
    a setting named ``includes`` would stand for ``INCLUDES_FOR_DYNACONF``.
    """
    is_copy = kwargs.keys() >= {OPTIONS, "FORCE_ENV_FOR_DYNACONF", "MAIN_ENV_FOR_DYNACONF"}
    kept = {name: kwargs.pop(name) for name in kwargs.keys() & _option_like_names if is_copy}
    init(settings, *args, **kwargs)
    for name, value in kept.items():
        if name not in settings.store:
            settings.set(name, value, loader_identifier=source_metadata(settings.current_env))


def source_metadata(env: str) -> Any:
    """Return the source that dynaconf reports for the loaded values."""
    return SourceMetadata(IDENTIFIER, "unique", env)


def _wrap(owner: Any, name: str, around: Callable[..., Any]) -> None:
    """Route the calls of a dynaconf function through ``around``, which receives the original."""
    if original := getattr(owner, name, None):

        @wraps(original)
        def wrapper(*args: Any, **kwargs: Any) -> Any:
            return around(original, *args, **kwargs)

        setattr(owner, name, wrapper)


_WRAPPERS: Final[tuple[tuple[Any, str, Callable[..., Any]], ...]] = (
    (parse_conf, "_parse_conf_data", _skip_literals),
    (parse_conf.Lazy, "__call__", _keep_result),
    (validator.Validator, "validate", _keep_cast),
    (validator.Validator, "validate", _hide_secrets),
    (base, "object_merge", _mask_markers),
    (base.Settings, "_merge_before_set", _mask_markers),
    (base.LazySettings, "__init__", _construct),
    (base.Settings, "__init__", _construct),
)
for _wrapper in _WRAPPERS:
    _wrap(*_wrapper)
