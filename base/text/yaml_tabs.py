"""The YAML scanner for the client's and the server's files.

The specification and etcd allow a tab after a name, inside a string and before a comment, but
ruamel.yaml rejects it. Only indentation must use spaces.
"""

from typing import Any

from ruamel.yaml.reader import Reader
from ruamel.yaml.scanner import Scanner, ScannerError

from ..internals import require

# An override of a renamed method would silently stop applying
require("ruamel.yaml", Scanner, "scan_plain_spaces", "scan_to_next_token")
require("ruamel.yaml", Reader("text"), "buffer", "column", "forward", "get_mark", "peek", "pointer")


class TabScanner(Scanner):
    """A ``YAML.Scanner`` that accepts tabs. Its input must be text or bytes, not an open file."""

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
