"""Settings that a user uploads or types, parsed by the same rules as in the CLI. No I/O."""

from base64 import b64decode
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, get_args

from ....client.errors import InvalidArgument
from ....client.formats.suffixes import FORMATS
from ....client.recipes.configuration.file_options import (
    DottedNames,
    FileOptions,
    OptionNeeded,
    Placeholders,
)
from ....client.recipes.configuration.files import (
    check_dotted_names,
    choose_format,
    decode_settings,
    has_empty_mapping,
)
from ....client.recipes.configuration.release import check_size, stored_form
from ...fields import Fields
from ...sentences import say
from .forms import FieldRejected

ENCODINGS: Final = ("gb18030", "big5", "shift_jis", "euc-kr", "cp1252", "cp1251")
"""The legacy encodings that the dialog offers. UTF-8 and UTF-16 are detected."""
_HINTS: Final = {
    "format": "manage.needs-format",
    "encoding": "manage.needs-encoding",
    "profile": "manage.needs-profile",
    "dotted_names": "manage.needs-dotted-names",
    "placeholders": "manage.needs-placeholders",
}


@dataclass(frozen=True, slots=True)
class Upload:
    """The contents of a settings file, and how to read them."""

    name: str
    """The file name, or empty for typed text."""
    data: bytes
    options: FileOptions

    @classmethod
    def of(cls, fields: Fields, model: type[Any] | None = None) -> Upload:
        """Read ``file`` (Base64) and its ``name``, or else ``text``. Raises InvalidArgument."""
        name = fields.text("name", "")
        try:
            data = b64decode(fields.text("file"), validate=True) if name else None
        except ValueError:
            raise InvalidArgument("file must be a Base64 string") from None
        if data is None:
            data = fields.text("text", "").encode(errors="surrogatepass")
        options = FileOptions(
            encoding=choice(fields.text("encoding", ""), "encoding", ENCODINGS) if name else None,
            format=choice(fields.text("format", ""), "format", FORMATS),
            profile=fields.text("profile", "").strip() or None,
            dotted_names=choice(
                fields.text("dotted_names", ""), "dotted_names", get_args(DottedNames)
            ),
            placeholders=choice(
                fields.text("placeholders", ""), "placeholders", get_args(Placeholders)
            ),
            use_environment=False,
            model=model,
        )
        return cls(name, data, options)

    @property
    def is_blank(self) -> bool:
        """Whether the user has neither chosen a file nor typed anything."""
        return not self.name and not self.data.strip()

    def parse(self) -> tuple[Mapping[str, Any], Sequence[str]]:
        """Return the settings in their stored form, and any warnings. Raises FieldRejected."""
        try:
            file_format = choose_format(self.name, self.options)
            parsed, warnings = decode_settings(self.data, file_format, self.options)
            check_size(parsed)
            values = stored_form(parsed)
            check_dotted_names(values, file_format, self.options)
        except OptionNeeded as error:
            raise FieldRejected(error.option, say(_HINTS[error.option], error.problem)) from None
        except ValueError as error:
            raise FieldRejected("content", say("manage.unparsable", str(error))) from None
        if not values and not has_empty_mapping(self.data, self.options):
            raise FieldRejected("content", say("manage.no-settings"))
        return values, warnings


def choice[Choice: str](given: str, field: str, choices: Sequence[Choice]) -> Choice | None:
    """Return the choice that a field names, or None if it is empty. Raises InvalidArgument."""
    chosen = next((each for each in choices if each == given), None)
    if given and chosen is None:
        raise InvalidArgument(f"{field} must be one of {', '.join(choices)}; got {given!r:.40}")
    return chosen
