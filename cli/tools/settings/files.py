"""Reading and saving of settings files, and the flags that control it."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import wraps
from pathlib import Path
from typing import Any, Final

import click

from ....base.text.escaping import escape_line, shell_word
from ....client.errors import InvalidArgument
from ....client.formats.suffixes import FORMATS, WRITABLE_FORMATS, Format
from ....client.recipes.configuration.file_options import (
    DottedNames,
    FileOptions,
    OptionNeeded,
    Placeholders,
)
from ....client.recipes.configuration.files import (
    check_dotted_names,
    choose_format,
    has_empty_mapping,
    read_settings,
    write_settings,
)
from ....client.recipes.configuration.release import check_size, stored_form
from ...exits import BadArguments, Failure
from ...output import stderr


def _format_option(
    formats: Sequence[Format],
) -> Callable[[Callable[..., None]], Callable[..., None]]:
    return click.option(
        "--format",
        "file_format",
        type=click.Choice(formats),
        metavar="FORMAT",
        help=f"The file format: {', '.join(formats)}.  [default: from the file name]",
    )


format_option: Final = _format_option(WRITABLE_FORMATS)
_READING_OPTIONS: Final = (
    _format_option(FORMATS),
    click.option(
        "--encoding", metavar="NAME", help="The encoding, such as gbk or cp1252.  [default: UTF-8]"
    ),
    click.option(
        "--profile",
        "profiles",
        metavar="NAME",
        multiple=True,
        help="Select a Spring or Quarkus profile, or 'default' for shared settings. Repeatable.",
    ),
    click.option(
        "--nest-dotted-names", is_flag=True, help="Read db.pool_size as pool_size inside db."
    ),
    click.option("--dotted-names", is_flag=True, help="Keep names with dots as they are written."),
    click.option("--keep-placeholders", is_flag=True, help="Keep ${NAME} and <%= ... %> as text."),
)


def with_file_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the flags for reading a file, and pass them to the command as ``options``."""

    @wraps(command)
    def run(
        *,
        file_format: Format | None,
        encoding: str | None,
        profiles: Sequence[str],
        nest_dotted_names: bool,
        dotted_names: bool,
        keep_placeholders: bool,
        **others: Any,
    ) -> None:
        if nest_dotted_names and dotted_names:
            raise BadArguments("--nest-dotted-names and --dotted-names cannot be combined")
        dots: DottedNames | None = "nest" if nest_dotted_names else "keep" if dotted_names else None
        placeholders: Placeholders | None = "keep" if keep_placeholders else None
        options = FileOptions(encoding, file_format, profiles or None, dots, placeholders, _as_flag)
        command(options=options, **others)

    for option in reversed(_READING_OPTIONS):
        option(run)
    return run


def read_file(file: str, options: FileOptions) -> dict[str, Any]:
    """Return a file's settings for a comparison, in which placeholders are only text."""
    return _read(file, replace(options, placeholders="keep"))


def _read(file: str, options: FileOptions) -> dict[str, Any]:
    """Return a file's settings as a release would store them, and print any warnings."""
    values, warnings = read_settings(file, options)
    _warn(file, warnings)
    try:
        check_size(values)
        return stored_form(values)
    except InvalidArgument as error:
        raise Failure(f"{file}: {error}") from None


def read_for_publishing(file: str, options: FileOptions, model: type[Any] | None) -> dict[str, Any]:
    """Like ``read_file``, but reject a file that is probably not what the user meant to publish."""
    path, values = Path(file), _read(file, replace(options, model=model))
    # A pipe cannot be read a second time.
    if not values and not (path.is_file() and has_empty_mapping(path.read_bytes(), options)):
        hint = "to remove all settings, publish a .json file that contains {}"
        raise Failure(f"nothing was published: {file} has no settings; {hint}")
    try:
        check_dotted_names(values, choose_format(path.name, options), options)
    except OptionNeeded as error:
        raise Failure(f"nothing was published: in {file}, {error}") from None
    return values


def save_file(values: Mapping[str, Any], file: str, file_format: Format | None) -> None:
    """Save settings, and print any warnings."""
    _warn(file, write_settings(values, file, FileOptions(format=file_format, spell=_as_flag)))


def _as_flag(option: str, value: str) -> str:
    if option == "dotted_names":
        return "--nest-dotted-names" if value == "nest" else "--dotted-names"
    if option == "placeholders":
        return "--keep-placeholders"
    return f"--{option} {shell_word(value)}"


def _warn(file: str, warnings: Iterable[str]) -> None:
    for warning in warnings:
        stderr.warning(escape_line(f"{file}: {warning}"))
