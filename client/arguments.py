"""Checks of arguments, for errors that name the argument.

Each check returns the value, or raises InvalidArgument with what the argument accepts.
"""

from __future__ import annotations

import math
import operator
import re
import sys
from collections.abc import Callable
from functools import wraps
from numbers import Real
from typing import Any, Final, NoReturn, ParamSpec, TypeVar

from google.protobuf.message import Message

from .errors import InvalidArgument, raise_as_misuse

P = ParamSpec("P")
T = TypeVar("T")

INT64_MIN: Final = -(2**63)
INT64_MAX: Final = 2**63 - 1
TOKEN_FORMAT: Final = "a token is needed, a text without spaces"


def whole_number(field: str, value: Any, least: int, most: int | None = None) -> int:
    """Check for an integer within bounds, of any integer type; a bool is not accepted."""
    try:
        number = None if isinstance(value, bool) else operator.index(value)
    except TypeError:
        number = None
    if number is None or number < least or (most is not None and number > most):
        wanted = f"from {least} on" if most is None else f"from {least} to {most}"
        raise InvalidArgument(f"{field}: a whole number {wanted} is needed, not {value!r}")
    return number


def set_numbers(request: Message, **given: Any) -> None:
    """Set fields of a request; 0 and None are skipped. Raises InvalidArgument."""
    for field, value in given.items():
        if value is None or value == 0:
            continue
        try:
            setattr(request, field, value)
        except (TypeError, ValueError) as error:
            problem = f"{field}: a whole number of 64 bits is needed, not {value!r}"
            raise InvalidArgument(problem) from error


def set_flags(request: Message, **given: Any) -> None:
    """Set flags of a request; False and None are skipped. Raises InvalidArgument."""
    for field, value in given.items():
        if value is not None and value is not False and flag(field, value):
            setattr(request, field, True)


def revision(field: str, value: Any) -> int:
    """Check for a revision, or 0 for the present one."""
    return whole_number(field, value, 0, INT64_MAX)


def seconds(field: str, value: Any, *, or_zero: bool = False) -> float | None:
    """Check for a positive number, ``math.inf`` included, or None. What no float holds is inf."""
    if value is None:
        return None
    is_number = issubclass(type(value), Real) and type(value) is not bool
    if not is_number or not (value > 0 or (or_zero and value == 0)):
        wanted = "a number of seconds, 0 or more," if or_zero else "a positive number of seconds"
        raise InvalidArgument(f"{field}: {wanted} is needed, not {value!r}")
    return float(value) if value <= sys.float_info.max else math.inf


def required_seconds(field: str, value: Any, *, or_zero: bool = False) -> float:
    """Check for a positive number, as :func:`seconds` does, which must be given."""
    checked = seconds(field, value, or_zero=or_zero)
    if checked is None:
        raise InvalidArgument(f"{field}: a number of seconds is needed, not None")
    return checked


def patience(field: str, value: Any) -> float:
    """Check how long to wait: any number, below 0 is 0; None is ``math.inf``."""
    if isinstance(value, Real) and not isinstance(value, bool) and value <= 0:
        return 0.0
    checked = seconds(field, value)
    return math.inf if checked is None else checked


def flag(field: str, value: Any) -> bool:
    """Check for a bool, or a number that equals one."""
    if value not in (True, False):
        raise InvalidArgument(f"{field}: True or False is needed, not {value!r}")
    return bool(value)


def is_text(value: Any) -> bool:
    """Whether it is a str that can be encoded as UTF-8; one with lone surrogates cannot."""
    if not isinstance(value, str):
        return False
    try:
        value.encode()
    except UnicodeEncodeError:
        return False
    return True


def checks_arguments(make: Callable[P, T]) -> Callable[P, T]:
    """Make a function that builds part of a request raise InvalidArgument, as calls do."""

    @wraps(make)
    def made(*args: P.args, **kwargs: P.kwargs) -> T:
        try:
            return make(*args, **kwargs)
        except (TypeError, ValueError) as error:
            raise_misuse(error)

    return made


def raise_misuse(error: Exception) -> NoReturn:
    """Raise what an operation raised before its first step, as InvalidArgument if it is misuse."""
    within = error.__traceback__ and error.__traceback__.tb_next
    if within is None:  # raised by the call itself: the arguments do not fit the signature
        raise error
    raise_as_misuse(error)


def is_token(value: Any) -> bool:
    """Whether a value can be sent as a token; files and commands may add a newline to it."""
    return isinstance(value, str) and re.fullmatch(r"[!-~]+", value.strip()) is not None
