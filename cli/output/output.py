"""Standard output in the format that ``--write-out`` selects."""

import os
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property
from typing import IO, Any, Final
lazy from shutil import get_terminal_size  # slow, because it imports compressors

from google.protobuf.message import Message

from ...base.text.escaping import escape_json, escape_line, escape_text
from ...client.keys import bytes_of, text_of
from ...client.platforms import is_broken_pipe
from ...protos import etcdserverpb as pb
from ..exits import BAD_FEATURE, Failure, ReaderGone
from . import fields, go_json, simple
from .fields import Field
from .quoting import for_terminal, hexadecimal
from .releases import FIELDS_SINCE_3_6, LATEST, RELEASES
from .tables import BOX, PLAIN, render, transposed

FORMATS: Final = ("simple", "table", "json", "fields", "protobuf")

_MEMBER_RESPONSES: Final = (
    pb.MemberAddResponse,
    pb.MemberListResponse,
    pb.MemberPromoteResponse,
    pb.MemberRemoveResponse,
    pb.MemberUpdateResponse,
)
"""The only responses whose JSON has hexadecimal IDs with ``etcdctl --hex``."""


class Output:
    """A writer for results. Files and pipes get exact bytes, and terminals get escaped text."""

    def __init__(
        self,
        form: str = "simple",
        *,
        as_hex: bool = False,
        decorate: bool = True,
        release: str = LATEST,
    ) -> None:
        """Select the format.

        Args:
            form: One of ``FORMATS``.
            as_hex: Whether to print keys, values and IDs in hexadecimal.
            decorate: Whether a terminal gets colors and tables that are fitted to its width.
            release: The etcdctl release whose output to reproduce.

        Raises:
            Failure: The format does not exist.
        """
        if form not in FORMATS:
            choices = ", ".join(FORMATS)
            raise Failure(f"unsupported output format {form!r}; use one of {choices}", BAD_FEATURE)
        self.form = form
        self.as_hex = as_hex
        self._decorate = decorate
        self._release = release
        self._is_buffering = False

    @cached_property
    def _stream(self) -> IO[bytes]:
        return sys.stdout.buffer

    @cached_property
    def _is_terminal(self) -> bool:
        return sys.stdout.isatty()

    @cached_property
    def has_color(self) -> bool:
        """Whether to use colors: only on a terminal, and not with https://no-color.org."""
        return self._decorate and self._is_terminal and not os.environ.get("NO_COLOR")

    def since(self, release: str) -> bool:
        """Return whether the output is that of an etcdctl release, such as "3.6", or later."""
        return RELEASES.index(self._release) >= RELEASES.index(release)

    def reject_table_format(self) -> None:
        """Reject the ``table`` format. Commands without a table call this before any request."""
        if self.form == "table":
            raise unsupported(self.form)

    def reject_unsupported_format(self, reply: type[Message]) -> None:
        """Reject a format that this response type lacks, before the request is sent."""
        self.reject_table_format()
        if self.form == "fields" and not fields.supports(reply):
            raise unsupported(self.form)

    def key(self, key: bytes) -> None:
        """Write a key. A terminal shows it on one line, and in color to set it off from values."""
        if self._is_terminal and not self.as_hex:
            shown = escape_line(text_of(key)).encode()
        else:
            shown = self._encode(key)
        self._write(b"\x1b[36m" + shown + b"\x1b[0m\n" if self.has_color else shown + b"\n")

    def data(self, data: bytes, end: bytes = b"\n") -> None:
        """Write a key or a value. A terminal keeps its newlines and tabs."""
        self._write(self._encode(data) + end)

    def line(self, text: str = "") -> None:
        """Write the program's own text, which may span lines. Use ``text`` for untrusted text."""
        self.styled(escape_text(text) if self._is_terminal else text)

    def styled(self, text: str) -> None:
        """Write text with color codes. The caller must have escaped everything else in it."""
        try:
            data = bytes_of(text)
        except UnicodeEncodeError:  # a lone surrogate that stands for no byte, as JSON allows
            data = text.encode(errors="backslashreplace")
        self._write(data + b"\n")

    def _encode(self, data: bytes) -> bytes:
        if self.as_hex:
            return hexadecimal(data).encode()
        return for_terminal(data).encode() if self._is_terminal else data

    def _write(self, data: bytes) -> None:
        try:
            self._stream.write(data)
            if not self._is_buffering:
                self._stream.flush()
        except OSError as error:
            if is_broken_pipe(error):
                raise ReaderGone from None
            raise

    @contextmanager
    def _buffering(self) -> Iterator[None]:
        """Flush once at the end of the block instead of after every line."""
        was_buffering, self._is_buffering = self._is_buffering, True
        try:
            yield
        finally:
            self._is_buffering = was_buffering
        if not was_buffering:
            self._write(b"")

    def text(self, *lines: str) -> None:
        """Write lines that contain untrusted text. On a terminal, each stays on one line."""
        for line in lines:
            content = line.lstrip("\t")
            indentation = line[: len(line) - len(content)]
            self.line(indentation + escape_line(content) if self._is_terminal else line)

    def table(self, header: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
        """Write a table that etcdctl does not have."""
        for line in render(header, rows, frame=PLAIN):
            self.line(line)

    def etcdctl_table(self, header: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
        """Write one of etcdctl's tables.

        A table that is too wide for the terminal is transposed. That does not apply to the output
        of older releases, which only scripts request.
        """
        is_latest = self.since("3.7")
        lines = list(render(header, rows, right=True, frame=BOX if is_latest else PLAIN))
        if rows and is_latest and self._decorate and self._is_terminal:
            columns = get_terminal_size((0, 0)).columns  # 0 for a terminal without a window
            if 0 < columns < len(lines[0]):
                lines = list(transposed(header, rows, columns))
        for line in lines:
            self.line(line)

    def fields(self, found: Iterable[Field]) -> None:
        """Write the ``fields`` format, one line per field."""
        if self.since("3.6"):
            for field in found:
                if not isinstance(field[1], fields.Revision) or field[1]:
                    self.text(fields.line(field, as_hex=self.as_hex))
        else:
            for field in found:
                if field[0] not in FIELDS_SINCE_3_6:
                    self.text(fields.line(field))

    def json(self, value: Any) -> None:
        """Write a value as one line of JSON."""
        document = go_json.dumps(value)
        if self._is_terminal:
            self.line(escape_json(document))
        else:  # a lone surrogate is not valid UTF-8, and its Python escape is also a JSON escape
            self._write(document.encode(errors="backslashreplace") + b"\n")

    def reply(
        self,
        reply: Message,
        simple: Callable[[], None] | None = None,
        table: Callable[[], None] | None = None,
        *,
        plain: Any = None,
    ) -> None:
        """Write a server response in the selected format.

        Args:
            reply: The response.
            simple: Writes the ``simple`` format. The default handles KV and watch responses.
            table: Writes the ``table`` format, if there is one.
            plain: The value for the ``json`` format. The default is the response itself.

        Raises:
            Failure: The response does not have the selected format.
        """
        with self._buffering():
            self._reply(reply, simple, table, plain)

    def _reply(
        self,
        reply: Message,
        write_simple: Callable[[], None] | None,
        table: Callable[[], None] | None,
        plain: Any,
    ) -> None:
        match self.form:
            case "simple" if write_simple is not None:
                write_simple()
            case "simple":
                simple.write(self, reply)
            case "json":
                self.json(self._plain(reply) if plain is None else plain)
            case "protobuf" if self._is_terminal:
                self.line(escape_line(text_of(reply.SerializeToString())))
            case "protobuf":
                self._write(reply.SerializeToString())
            case "fields" if fields.supports(type(reply)):
                self.fields(fields.of(reply))
            case "table" if table is not None:
                table()
            case _:
                raise unsupported(self.form)

    def _plain(self, reply: Message) -> Any:
        shown = go_json.plain(reply)
        has_hex_ids = self.as_hex and isinstance(reply, _MEMBER_RESPONSES)
        return go_json.with_hexadecimal_ids(shown) if has_hex_ids else shown


def unsupported(form: str) -> Failure:
    """Return the error for a format that a result does not have."""
    return Failure(f"{form} not supported as output format", BAD_FEATURE)
