"""Argument validation.

Each validator returns the value, or raises InvalidArgument with the argument's name and the values
that it accepts.
"""

import math
import operator
import re
import sys
from collections.abc import Callable
from datetime import timedelta
from functools import partial, wraps
from inspect import isasyncgenfunction, iscoroutinefunction, isgeneratorfunction
from numbers import Real
from typing import Any, Final, TypeAlias, cast

from google.protobuf.message import Message

from .errors import InvalidArgument, raise_as_misuse

Duration: TypeAlias = float | timedelta
"""A number of seconds, or a ``timedelta``."""
Ttl: TypeAlias = int | float | timedelta
"""A time to live. etcd counts it in whole seconds, so ``30``, ``30.0`` or a ``timedelta``."""

INT64_MIN: Final = -(2**63)
INT64_MAX: Final = 2**63 - 1
TOKEN_FORMAT: Final = "a token must be a non-empty ASCII string without spaces"
_SURROGATE: Final = re.compile(r"[\ud800-\udfff]")


def whole_number(field: str, value: Any, minimum: int, maximum: int | None = None) -> int:
    """Validate an integer within inclusive bounds. Any integer type except bool is accepted."""
    try:
        number = None if isinstance(value, bool) else operator.index(value)
    except TypeError:
        number = None
    if number is None or number < minimum or (maximum is not None and number > maximum):
        bounds = f"of at least {minimum}" if maximum is None else f"from {minimum} to {maximum}"
        raise InvalidArgument(f"{field} must be an integer {bounds}; got {value!r}")
    return number


def _bodies(function: object) -> list[object]:
    """Return the functions that calling an object may run.

    A mock with a spec passes for a function, but ``inspect`` fails on its code or misreads it.
    """
    while issubclass(type(function), partial):
        function = cast("partial[object]", function).func
    flags = getattr(getattr(function, "__code__", None), "co_flags", None)
    return [type(function).__call__, *([function] if type(flags) is int else [])]


def yields(function: object) -> bool:
    """Return whether calling a function or an object only creates a generator."""
    return any(isgeneratorfunction(each) or isasyncgenfunction(each) for each in _bodies(function))


def is_async(function: object) -> bool:
    """Return whether calling a function or an object only creates something to await."""
    return any(iscoroutinefunction(each) or isasyncgenfunction(each) for each in _bodies(function))


def plain_function[T](field: str, value: T) -> T:
    """Validate a function that neither client awaits."""
    if is_async(value):
        raise InvalidArgument(f"{field} must be a function that is not async; got {value!r}")
    return callback(field, value, can_await=False)


def callback[T](field: str, value: T, *, can_await: bool) -> T:
    """Validate a function that the asyncio client awaits, and whose body must run when called."""
    if not callable(value):
        raise InvalidArgument(f"{field} must be a function; got {value!r}")
    if yields(value):
        raise InvalidArgument(f"{field} must be a function that does not yield; got {value!r}")
    if is_async(value) and not can_await:
        raise InvalidArgument(f"{field}: an async function requires AsyncClient; got {value!r}")
    return value


def set_numbers(request: Message, **given: Any) -> None:
    """Validate and set a request's integer fields, skipping 0 and None."""
    for field, value in given.items():
        if value is None or value == 0:
            continue
        try:
            setattr(request, field, value)
        except (TypeError, ValueError) as error:
            raise InvalidArgument(f"{field} must be a 64-bit integer; got {value!r}") from error


def set_flags(request: Message, **given: Any) -> None:
    """Validate and set a request's boolean fields, skipping False and None."""
    for field, value in given.items():
        if value is not None and value is not False and flag(field, value):
            setattr(request, field, True)


def revision(field: str, value: Any) -> int:
    """Validate a revision. 0 means the current revision."""
    return whole_number(field, value, 0, INT64_MAX)


def in_seconds(value: Any) -> Any:
    """Convert a ``timedelta`` to seconds. Any other value is returned as is, without validation."""
    return value.total_seconds() if isinstance(value, timedelta) else value


def seconds(field: str, value: Any, *, or_zero: bool = False) -> float | None:
    """Validate a positive duration or None. Values too large for a float become ``math.inf``."""
    return None if value is None else required_seconds(field, value, or_zero=or_zero)


def whole_seconds(field: str, value: Any, minimum: int, maximum: int) -> int:
    """Validate a duration that etcd counts in whole seconds, within inclusive bounds."""
    number = in_seconds(value)
    if isinstance(number, float) and number.is_integer():
        number = int(number)
    try:
        return whole_number(field, number, minimum, maximum)
    except InvalidArgument:
        raise InvalidArgument(
            f"{field} must be a whole number of seconds from {minimum} to {maximum}; got {value!r}"
        ) from None


def required_seconds(field: str, value: Any, *, or_zero: bool = False) -> float:
    """Validate a duration as :func:`seconds` does, but reject None."""
    number = in_seconds(value)
    is_number = issubclass(type(number), Real) and type(number) is not bool
    if not is_number or not (number > 0 or (or_zero and number == 0)):
        sign = "non-negative" if or_zero else "positive"
        raise InvalidArgument(f"{field} must be a {sign} number of seconds; got {value!r}")
    return float(number) if number <= sys.float_info.max else math.inf


def wait_seconds(field: str, value: Any) -> float:
    """Validate a wait timeout. Negative values become 0, and None becomes ``math.inf``."""
    number = in_seconds(value)
    if isinstance(number, Real) and not isinstance(number, bool) and number <= 0:
        return 0.0
    return math.inf if value is None else required_seconds(field, value)


def flag(field: str, value: Any) -> bool:
    """Validate a bool, or a number equal to 0 or 1."""
    if value not in (True, False):
        raise InvalidArgument(f"{field} must be True or False; got {value!r}")
    return bool(value)


def is_text(value: Any) -> bool:
    """Return whether the value is a str that UTF-8 can encode, so one without lone surrogates."""
    return isinstance(value, str) and _SURROGATE.search(value) is None


def checks_arguments[**P, T](build: Callable[P, T]) -> Callable[P, T]:
    """Decorate a request builder so that it raises InvalidArgument for bad values, as calls do."""

    @wraps(build)
    def wrapper(*args: P.args, **kwargs: P.kwargs) -> T:
        try:
            return build(*args, **kwargs)
        except (TypeError, ValueError) as error:
            if error.__traceback__ and error.__traceback__.tb_next:
                raise_as_misuse(error)
            raise  # from the call itself: the arguments do not fit the signature

    return wrapper


def bare_token(text: str) -> str:
    """Remove the byte-order mark and the newline that a token file or a command may add."""
    return text.removeprefix("\N{BYTE ORDER MARK}").strip()


def is_token(value: Any) -> bool:
    """Return whether a value can be sent as a token, after ``bare_token``."""
    return isinstance(value, str) and re.fullmatch(r"[!-~]+", bare_token(value)) is not None
