"""Loading and saving of settings files."""

import re
from collections.abc import Generator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from ....base.extras import install
from ....base.files import overwrite
from ....base.text.limits import MAX_FILE_BYTES
from ....base.text.nesting import TooDeep, check_depth
from ....base.text.text_files import UndecodableText, decode_text, encoding_of, paste_hint
from ...endpoints import PathLike
from ...errors import InvalidArgument
from ...formats.suffixes import FORMATS, Format, format_of
from ...runtime import events
from .dotted_names import (
    SetTwice,
    ValueAndSection,
    check_spellings,
    merge_unnested,
    name_with_dots,
    nest,
)
from .file_formats import parse, serialize
from .file_options import DottedNames, FileOptions, OptionNeeded, Placeholders
from .placeholders import check_placeholders
from .profiles import included_profiles, names_in, select_documents
from .quarkus import unapplied_profiles
from .release import check_size, stored_form
from .resolved_secrets import RESOLVED
from .spring_features import check_imports, check_profile_files, check_relaxed_names
from .values import differences, same_names
lazy from ...formats.yaml_scalars import Scalar, with_values
lazy from .yaml_types import decide_scalars

MAX_WARNINGS: Final = 5
"""The maximum number of warnings or problems per file, and of settings named in one warning."""
_SPRING_FORMATS: Final = ("yaml", "properties")
_HINT_COLUMNS: Final = 1000
"""The number of columns that are searched for template syntax. The search is quadratic."""


class Unrepresentable(ValueError):
    """A setting that a file format cannot hold, such as null in TOML."""


def load_settings(
    path: PathLike,
    *,
    model: type[Any] | None = None,
    encoding: str | None = None,
    format: Format | None = None,  # noqa: A002
    profile: str | Sequence[str] | None = None,
    dotted_names: DottedNames | None = None,
    placeholders: Placeholders | None = None,
) -> dict[str, Any]:
    """Load settings from a TOML, YAML, JSON, ``.env``, ``.properties`` or INI file.

    A value that YAML 1.1 and 1.2 read differently, such as ``off`` or ``0644``, is rejected unless
    ``model`` decides its meaning.

    All values in ``.env``, ``.properties`` and INI files are strings. In a ``.env`` file, names are
    lowercased, and ``__`` separates nested names. JSON may have comments and trailing commas if the
    ``settings`` extra is installed.

    Args:
        path: The file.
        model: The application's model. Its types decide what unquoted YAML values mean, so ``off``
            is ``False`` for a ``bool`` and ``"off"`` for a ``str``. The settings are not validated.
        encoding: The file's encoding. UTF-8 and UTF-16 are detected by default.
        format: The file format. By default the file name selects it, as in ``app.yml`` or
            ``.env.production``.
        profile: The active Spring or Quarkus profiles, as a list or a comma-separated string.
            ``"default"`` selects the shared settings. Required if the file has documents for
            several profiles, or names such as ``%prod.port``. A profile that the file does not
            mention is rejected.
        dotted_names: ``"nest"`` reads ``db.pool_size`` as ``pool_size`` inside ``db``, and
            ``"keep"`` reads it as one name. By default, only ``.properties`` files are nested.
        placeholders: ``"keep"`` loads a placeholder such as ``${HOST}`` or ``<%= ... %>`` as text.
            By default it is rejected, except in a ``.env`` file, which expands its variables.

    Returns:
        The settings as nested dicts. An empty file gives an empty dict.

    Raises:
        OSError: The file cannot be read.
        InvalidArgument: The file is malformed, ambiguous, larger than 4 MB or nested more than 100
            levels, or its format requires the ``settings`` extra and that is not installed.
    """
    options = FileOptions(encoding, format, profile, dotted_names, placeholders, model=model)
    return _load(path, options)


def read_defaults(
    defaults: Mapping[str, Any] | PathLike | None, model: type[Any] | None = None
) -> Mapping[str, Any]:
    """Return an application's default settings, given as a mapping or a file path."""
    if defaults is None or isinstance(defaults, Mapping):
        return defaults or {}
    spell = "defaults=load_settings(path, {}={!r})".format
    return _load(defaults, FileOptions(spell=spell, model=model))


def save_settings(
    values: Mapping[str, Any],
    path: PathLike,
    *,
    format: Format | None = None,  # noqa: A002
) -> None:
    """Save settings to a UTF-8 file.

    A new file gets mode 0600. An existing file is rewritten in place, and keeps its mode.

    A warning is logged for settings that :func:`load_settings` will read differently, such as
    numbers in a ``.env`` file. A ``.env`` file is safe to source in a shell, so it cannot hold:

    - A name with ``__``, or with characters other than ASCII letters, digits and ``_``.
    - A name that is special in shells, such as ``IFS``, ``UID`` or ``PS1``.
    - A value with ``${...}``, a carriage return, a NUL or a trailing backslash.
    - A value with a single quote or two backslashes, together with a backtick or ``$name``.

    Args:
        values: The settings. They must be JSON-serializable, except that dates and times are
            written as strings.
        path: The file.
        format: The file format, which cannot be ``"ini"``. By default the file name selects it.

    Raises:
        OSError: The file cannot be written.
        InvalidArgument: The format cannot represent a setting, is unknown, or requires the
            ``settings`` extra and that is not installed. Or a setting holds a secret that
            ``resolve=`` returned. The file is left unchanged.
    """
    check_size(values, MAX_FILE_BYTES)  # This bounds the search for secrets.
    RESOLVED.check_absent(values, action="saved")
    _log_warnings(path, write_settings(values, path, FileOptions(format=format)))


def read_settings(path: PathLike, options: FileOptions) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Like :func:`load_settings`, but return the warnings instead of logging them."""
    file = Path(path)
    with _errors_naming(file):
        file_format = choose_format(file.name, options)
    if options.dotted_names not in (None, "nest", "keep"):
        raise InvalidArgument(
            f"dotted_names must be 'nest' or 'keep'; got {options.dotted_names!r}"
        )
    if options.placeholders not in (None, "keep"):
        raise InvalidArgument(f"placeholders must be 'keep' or None; got {options.placeholders!r}")
    with file.open("rb") as opened:
        data = opened.read(MAX_FILE_BYTES + 1)
    with _errors_naming(file):
        return decode_settings(data, file_format, options, file)


def write_settings(values: Mapping[str, Any], path: PathLike, options: FileOptions) -> list[str]:
    """Like :func:`save_settings`, but return the warnings instead of logging them."""
    file = Path(path)
    with _errors_naming(file):
        file_format = choose_format(file.name, options)
        try:
            text, warnings = encode_settings(values, file_format)
        except Unrepresentable as error:
            raise ValueError(f"{error}; save as .yaml or .json instead") from None
    overwrite(file, text.encode())  # A shell would keep the CR of Windows line endings.
    return warnings


def choose_format(name: str, options: FileOptions) -> Format:
    """Return the format that the options or else the file name select. Raises ValueError."""
    file_format = options.format or format_of(name)
    if file_format is None:
        raise OptionNeeded(
            "format",
            f"the file name must end in one of .{', .'.join(FORMATS)}",
            f"or name the format, as in {options.spell('format', 'yaml')}",
        )
    if file_format not in FORMATS:
        raise InvalidArgument(f"format must be one of {', '.join(FORMATS)}; got {file_format!r}")
    return file_format


def decode_settings(
    data: bytes, file_format: Format, options: FileOptions, file: Path | None = None
) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Parse the contents of a file, and return its settings and any warnings. Raises ValueError.

    ``file`` is the file's path, unless it was uploaded.
    """
    if len(data) > MAX_FILE_BYTES:
        raise ValueError(f"the file must be at most {MAX_FILE_BYTES:,} bytes")
    documents, warnings = _parse(_decode(data, options), file_format, options)
    _check_documents(documents, file_format)
    if file_format in _SPRING_FORMATS and file is not None:
        # This comes first, because a profile with a separate file is not a typo
        check_profile_files(file, names_in(options.profile) or included_profiles(documents))
    named_for = file.stem.partition("-")[2] if file else ""
    selected, profiles = select_documents([each for each in documents if each], options, named_for)
    if file_format in _SPRING_FORMATS:
        if options.profile is None:
            warnings = [*unapplied_profiles(documents, options), *warnings]
        if file is not None:
            check_profile_files(file, profiles)
            check_imports(file, selected)
    values = _combine(selected, file_format, options)
    if file_format == "yaml":
        values = _with_yaml_values(values, options)
    check_placeholders(values, file_format, options)
    return values, _truncated(warnings)


def encode_settings(values: Mapping[str, Any], file_format: Format) -> tuple[str, list[str]]:
    """Return the text of a file with these settings, and any warnings. Raises ValueError."""
    check_size(values, MAX_FILE_BYTES)
    plain = stored_form(values)
    try:
        text = serialize(plain, file_format)
        return text, _changes_on_reading(plain, text, file_format)
    except ImportError as error:
        raise _missing_dependency(error) from None
    except ValueError as error:
        raise Unrepresentable(str(error)) from None


def has_empty_mapping(data: bytes, options: FileOptions) -> bool:
    """Return whether a file without settings is empty on purpose, because it contains ``{}``."""
    text = re.sub(r"#.*", "", _decode(data, options))
    return not options.profile and re.search(r"{\s*}", text) is not None


def check_dotted_names(
    values: Mapping[str, Any], file_format: Format, options: FileOptions
) -> None:
    """Raise OptionNeeded if nothing decides whether the dots in a name stand for nesting."""
    is_decided = options.dotted_names or file_format == "properties"
    if not is_decided and (problem := name_with_dots(values)):
        raise OptionNeeded("dotted_names", problem, options.dotted_name_choices)


@contextmanager
def _errors_naming(file: Path) -> Generator[None]:
    """Turn a problem with a file into InvalidArgument, with the file's path in the message."""
    try:
        yield
    except InvalidArgument:
        raise  # The problem is in an argument, not in the file.
    except ValueError as error:
        raise InvalidArgument(f"{file}: {error}") from None


def _load(path: PathLike, options: FileOptions) -> dict[str, Any]:
    values, warnings = read_settings(path, options)
    _log_warnings(path, warnings)
    return values


def _log_warnings(path: PathLike, warnings: Sequence[str]) -> None:
    if warnings:
        events.settings_doubtful(str(path), "; ".join(warnings))


def _decode(data: bytes, options: FileOptions) -> str:
    try:
        text = decode_text(data, options.encoding)
    except UndecodableText as error:
        example = options.spell("encoding", "cp1252")
        advice = f"save it as UTF-8, or name its encoding, as in {example}"
        raise OptionNeeded("encoding", str(error), advice) from None
    except LookupError:
        raise InvalidArgument(f"unknown encoding {options.encoding!r}") from None
    # The parser of .properties would accept UTF-16 that was read as UTF-8 or in the wrong order
    if "\0" in text or (options.encoding is None and _has_wrong_byte_order(data, text)):
        example = options.spell("encoding", "utf-16-le")
        advice = f"save it as UTF-8, or name its encoding, as in {example}"
        raise OptionNeeded("encoding", "the file has null characters", advice)
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _has_wrong_byte_order(data: bytes, text: str) -> bool:
    """Return whether a file without a byte-order mark was read in the wrong order."""
    is_guessed = encoding_of(data).endswith(("-le", "-be"))
    if not is_guessed or text.isascii():
        return False
    # In the wrong order, a line break becomes the unassigned U+0A00, and the delimiters disappear
    return "\u0a00" in text or not any(each in text for each in "=:\n")


def _parse(
    text: str, file_format: Format, options: FileOptions
) -> tuple[Sequence[Any], Sequence[str]]:
    try:
        return parse(text, file_format, options)
    except OptionNeeded:
        raise
    except ImportError as error:
        raise _missing_dependency(error) from None
    except RecursionError:  # for example, a long chain of YAML merge keys
        raise TooDeep from None
    except Exception as error:  # The libraries raise many types for malformed input.
        problem = _with_hint(str(error), text)
    # Raised outside the handler, because a parser's error holds the file, which may have a password
    raise ValueError(problem)


def _check_documents(documents: Sequence[Any], file_format: Format) -> None:
    """Raise ValueError unless each document is a mapping of limited depth."""
    for document in documents:
        if not isinstance(document, dict):
            top = with_values(document) if isinstance(document, Scalar | str) else document
            raise ValueError(f"the top level must be a mapping; got {type(top).__name__}")
        if file_format == "yaml":  # Aliases add depth that the parser does not see.
            check_depth(document)


def _combine(selected: Sequence[Any], file_format: Format, options: FileOptions) -> dict[str, Any]:
    """Merge the documents that apply into one set of settings. Raises ValueError."""
    choice = options.dotted_names
    is_nested = choice == "nest" if choice else file_format == "properties"
    try:
        values = nest(selected, strict=not choice) if is_nested else merge_unnested(selected)
    except ValueAndSection as error:
        raise OptionNeeded("dotted_names", str(error), options.dotted_name_choices) from None
    if len(selected) > 1:
        if options.profile is not None:  # Outside Spring, m and M are different names.
            check_relaxed_names(selected)
        _check_overrides(values, options, is_nested=is_nested)
    return values


def _with_yaml_values(values: Mapping[Any, Any], options: FileOptions) -> dict[str, Any]:
    """Give each unquoted scalar its value. Raises ValueError if that is ambiguous."""
    decided, problems = decide_scalars(values, options.model)
    if problems:
        hint = "; a model (the model argument or --model) can also decide"
        raise ValueError("; ".join(_truncated(problems)) + (hint if options.model is None else ""))
    if problem := same_names(decided):  # Other formats have only string keys.
        raise ValueError(problem)
    return decided


def _check_overrides(values: Mapping[str, Any], options: FileOptions, *, is_nested: bool) -> None:
    """Raise ValueError if an override has no effect, because it spells the name differently."""
    try:
        check_spellings(values)
    except SetTwice as error:
        advice = "use one spelling"
        if is_nested:
            raise ValueError(f"{error}; {advice}") from None
        advice += f", or pass {options.spell('dotted_names', 'nest')}"
        raise OptionNeeded("dotted_names", str(error), advice) from None


def _changes_on_reading(values: Mapping[str, Any], text: str, file_format: Format) -> list[str]:
    """Describe the settings that a format without types cannot reproduce exactly."""
    if file_format not in ("env", "properties"):
        return []
    documents, _ = parse(text, file_format, FileOptions())
    loaded = nest(documents) if file_format == "properties" else documents[0]
    changed = [each for each in differences(values, loaded) if each.before is not None]
    renamed = "in lowercase" if file_format == "env" else "nested differently"
    paths = {
        "as strings": [each.path for each in changed if each.after is not None],
        f"with their names {renamed}": [each.path for each in changed if each.after is None],
    }
    return [
        f"these settings will be read back {how}: {', '.join(_truncated(names))}"
        for how, names in paths.items()
        if names
    ]


def _missing_dependency(error: ImportError) -> ValueError:
    return ValueError(f"this format requires {error.name}: {install('settings')}")


def _with_hint(problem: str, text: str) -> str:
    """Add a hint to a parse error if the file has template syntax or copy-and-paste artifacts."""
    if found := re.search(r"line (\d+)", problem):
        line = text.split("\n")[int(found[1]) - 1 : int(found[1])]
        if template := re.search(r"{{.*?}}|{%.*?%}", "".join(line)[:_HINT_COLUMNS]):
            return f"{found[0]} has {template[0]}: fill in the template first"
    return problem + paste_hint(text)


def _truncated(warnings: Sequence[str]) -> tuple[str, ...]:
    if len(warnings) <= MAX_WARNINGS:
        return tuple(warnings)
    return *warnings[:MAX_WARNINGS], f"and {len(warnings) - MAX_WARNINGS} more"
