"""YAML with tabs between words, which the specification allows and ruamel.yaml refuses.

Client and server read files that people write. As etcd does, they take a tab between a name and its
value, within a text and before a comment; only indentation has to be of spaces.
"""

from __future__ import annotations

from typing import Any

from ruamel.yaml.scanner import Scanner, ScannerError


class TabScanner(Scanner):
    """For ``YAML.Scanner``; what it loads has to be text or bytes, and no open file."""

    def scan_to_next_token(self) -> None:
        super().scan_to_next_token()
        reader = self.reader
        while reader.peek() == "\t":
            before = reader.buffer[reader.pointer - reader.column : reader.pointer]
            mark = reader.get_mark()
            self._skip_blanks()
            if not before.strip() and reader.peek() not in "#\r\n\0":
                text = "a tab indents this line, and YAML takes only spaces for that"
                raise ScannerError(None, None, text, mark)
            super().scan_to_next_token()

    def scan_plain_spaces(self, indent: Any, start_mark: Any) -> Any:
        blanks = self._skip_blanks()
        if self.reader.peek() in "\r\n\x85\u2028\u2029":
            return super().scan_plain_spaces(indent, start_mark)
        return [blanks] if blanks else []

    def _skip_blanks(self) -> str:
        skipped = ""
        while (character := self.reader.peek()) in " \t":
            skipped += character
            self.reader.forward()
        return skipped
