"""The options that decide how an ambiguous settings file is read."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Literal, TypeAlias

from ...formats.suffixes import Format

DottedNames: TypeAlias = Literal["nest", "keep"]
Placeholders: TypeAlias = Literal["keep"]
Option: TypeAlias = Literal["encoding", "format", "profile", "dotted_names", "placeholders"]


class OptionNeeded(ValueError):
    """A file that can only be read with a different value for one of the options.

    The message ends with advice for callers who pass arguments or flags. A form shows ``problem``
    and points to its own field for ``option``.
    """

    def __init__(self, option: Option, problem: str, advice: str) -> None:
        super().__init__(option, problem, advice)
        self.option = option
        self.problem = problem
        self.advice = advice

    def __str__(self) -> str:
        return f"{self.problem}; {self.advice}"


def _as_argument(option: str, value: str) -> str:
    return f"{option}={value!r}"


@dataclass(frozen=True, slots=True)
class FileOptions:
    """The keyword arguments of ``load_settings``."""

    encoding: str | None = None
    format: Format | None = None
    profile: str | Sequence[str] | None = None
    dotted_names: DottedNames | None = None
    placeholders: Placeholders | None = None
    spell: Callable[[str, str], str] = _as_argument
    """Formats an option and its value for error messages, for example as a command-line flag."""
    use_environment: bool = True
    """Whether ``${NAME}`` in a ``.env`` file may read this process's environment. Turn it off for
    uploaded files, which could otherwise extract the process's secrets."""
    model: type[Any] | None = None
    """The application's model, whose types decide what an unquoted YAML scalar means."""

    @property
    def dotted_name_choices(self) -> str:
        """The advice for a name with dots that could be read in two ways."""
        nest, keep = (self.spell("dotted_names", each) for each in ("nest", "keep"))
        return f"pass {nest} to nest the names where possible, or {keep} to keep them as written"
