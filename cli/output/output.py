"""Where a command's results go: to standard output, in the format that was asked for."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property
from typing import IO, Any, Final

from google.protobuf.message import Message

from ...client.keys import bytes_of, text_of
from ...escaping import escape_json, escape_line, escape_text
from ...protos import etcdserverpb as pb
from ..exits import BAD_FEATURE, Failure, ReaderGone
from . import fields, go_json, simple
from .quoting import for_terminal, hexadecimal
from .releases import FIELDS_SINCE_3_6, LATEST, RELEASES
from .tables import BOX, PLAIN, drawn, turned, width

FORMATS: Final = ("simple", "table", "json", "fields", "protobuf")

_ABOUT_MEMBERS: Final = (
    pb.MemberAddResponse,
    pb.MemberListResponse,
    pb.MemberPromoteResponse,
    pb.MemberRemoveResponse,
    pb.MemberUpdateResponse,
)
"""Only in their JSON does etcdctl write ids as hexadecimal numbers."""


class Output:
    """Writes results. Files and pipes get the bytes of keys and values, terminals only text."""

    def __init__(
        self,
        form: str = "simple",
        *,
        as_hex: bool = False,
        for_people: bool = True,
        release: str = LATEST,
    ) -> None:
        """``for_people``: a terminal gets colours, and tables that fit; else what a file gets.

        ``release``: print what etcdctl of this release prints.
        """
        if form not in FORMATS:
            raise Failure(f"unsupported output format {form!r}: {', '.join(FORMATS)}", BAD_FEATURE)
        self.form = form
        self.as_hex = as_hex
        self._for_people = for_people
        self._release = release
        self._is_together = False

    @cached_property
    def _stream(self) -> IO[bytes]:
        return sys.stdout.buffer

    @cached_property
    def _is_terminal(self) -> bool:
        return sys.stdout.isatty()

    @cached_property
    def has_colours(self) -> bool:
        """Whether it is a terminal whose user has not refused colours (https://no-color.org)."""
        return self._for_people and self._is_terminal and not os.environ.get("NO_COLOR")

    def since(self, release: str) -> bool:
        """Tell whether to print what etcdctl prints since a release, such as "3.6"."""
        return RELEASES.index(self._release) >= RELEASES.index(release)

    def refuse_table(self) -> None:
        """Raise Failure for the format ``table``, before a command without one does anything."""
        if self.form == "table":
            raise unsupported(self.form)

    def refuse_missing(self, reply: type[Message]) -> None:
        """Raise Failure for a format that such a reply does not have, before it is asked for."""
        self.refuse_table()
        if self.form == "fields" and not fields.exist_for(reply):
            raise unsupported(self.form)

    def key(self, key: bytes) -> None:
        """Write a key, so that a terminal's user can tell it from the values."""
        if self._is_terminal and not self.as_hex:
            shown = escape_line(text_of(key)).encode()
        else:
            shown = self._shown(key)
        self._write(b"\x1b[36m" + shown + b"\x1b[0m\n" if self.has_colours else shown + b"\n")

    def data(self, data: bytes, end: bytes = b"\n") -> None:
        """Write a key or a value."""
        self._write(self._shown(data) + end)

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

    def _shown(self, data: bytes) -> bytes:
        if self.as_hex:
            return hexadecimal(data).encode()
        return for_terminal(data).encode() if self._is_terminal else data

    def _write(self, data: bytes) -> None:
        try:
            self._stream.write(data)
            if not self._is_together:
                self._stream.flush()
        except BrokenPipeError:
            raise ReaderGone from None

    @contextmanager
    def _together(self) -> Iterator[None]:
        """Hand everything over at the end, not line by line."""
        outer, self._is_together = self._is_together, True
        try:
            yield
        finally:
            self._is_together = outer
        if not outer:
            self._write(b"")

    def text(self, *lines: str) -> None:
        """Write lines that contain untrusted text. On a terminal, each stays on one line."""
        for line in lines:
            content = line.lstrip("\t")
            indentation = line[: len(line) - len(content)]
            self.line(indentation + escape_line(content) if self._is_terminal else line)

    def table(self, header: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
        """Write a table of this program's own."""
        for line in drawn(header, rows, frame=PLAIN):
            self.line(line)

    def etcdctl_table(self, header: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
        """Write a table that etcdctl has, too, as it draws it.

        One that is too wide for the terminal is turned on its side, but not where the output of an
        older release was asked for: a script reads that.
        """
        is_latest = self.since("3.7")
        lines = list(drawn(header, rows, right=True, frame=BOX if is_latest else PLAIN))
        if rows and is_latest and self._for_people and self._is_terminal:
            from shutil import get_terminal_size  # it loads all kinds of compression

            columns = get_terminal_size((0, 0)).columns  # 0: it has no size, as without a window
            if 0 < columns < width(lines[0]):
                lines = list(turned(header, rows, columns))
        for line in lines:
            self.line(line)

    def fields(self, found: Iterable[fields.Field]) -> None:
        """Write the format ``fields``: a line for each."""
        if self.since("3.6"):
            for field in found:
                if not isinstance(field[1], fields.Revision) or field[1]:
                    self.line(fields.line(field, as_hex=self.as_hex))
        else:
            for field in found:
                if field[0] not in FIELDS_SINCE_3_6:
                    self.line(fields.line(field))

    def json(self, value: Any) -> None:
        """Write what JSON consists of, on one line."""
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
        """Write a server's reply; ``simple`` and ``table`` write it in these two formats.

        ``simple``: None: as a reply about keys. ``plain``: what JSON shows; None: the message.
        Raises Failure if there is no such format for it.
        """
        with self._together():
            self._reply(reply, simple, table, plain)

    def _reply(
        self,
        reply: Message,
        write_simply: Callable[[], None] | None,
        table: Callable[[], None] | None,
        plain: Any,
    ) -> None:
        match self.form:
            case "simple" if write_simply is not None:
                write_simply()
            case "simple":
                simple.write(self, reply)
            case "json":
                self.json(self._plain(reply) if plain is None else plain)
            case "protobuf" if self._is_terminal:
                self.line(escape_line(text_of(reply.SerializeToString())))
            case "protobuf":
                self._write(reply.SerializeToString())
            case "fields" if fields.exist_for(type(reply)):
                self.fields(fields.of(reply))
            case "table" if table is not None:
                table()
            case _:
                raise unsupported(self.form)

    def _plain(self, reply: Message) -> Any:
        shown = go_json.plain(reply)
        is_about_members = self.as_hex and isinstance(reply, _ABOUT_MEMBERS)
        return go_json.with_hexadecimal_ids(shown) if is_about_members else shown


def unsupported(form: str) -> Failure:
    """Return the error for a format that a result does not have."""
    return Failure(f"{form} not supported as output format", BAD_FEATURE)
