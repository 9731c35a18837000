"""The files and commands that the pages of ``docs/integrations`` show."""

import re
from pathlib import Path

from tests.support.examples import EXAMPLES, INTEGRATION_DOCS
from tests.support.promises.programs import commands_of, read_section

BLOCK = re.compile(r"^```\w+\n(.*?)^```$", re.MULTILINE | re.DOTALL)
FILE_NAME = re.compile(r"# (\S+)\n")
LINKED_FILE = re.compile(r"\]\(\.\./\.\./examples/(containers/[\w.]+)\)")


class Page:
    """One integration's section of the manual. ``name`` is a key of ``SECTIONS``."""

    def __init__(self, name: str) -> None:
        self._text = read_section(INTEGRATION_DOCS, name)
        self.blocks: list[str] = BLOCK.findall(self._text)
        self.files = {name[1]: code for code in self.blocks if (name := FILE_NAME.match(code))}
        for path in LINKED_FILE.findall(self._text):
            self.files[Path(path).name] = (EXAMPLES / path).read_text("utf-8")

    def write_files(self, folder: Path) -> None:
        """Write the named blocks and the linked files, appending to any file that exists."""
        for name, code in self.files.items():
            with (folder / name).open("a") as file:
                file.write(code)

    def command(self, part: str) -> str:
        """Return the only indented or inline command that contains these words."""
        indented, inline = commands_of(self._text)
        (found,) = [each for each in indented if part in each] or [
            each for each in inline if part in each
        ]
        return str(found)
