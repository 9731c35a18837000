"""Result tables, rendered for the terminal or as Markdown."""

from collections.abc import Sequence
from dataclasses import dataclass

from rich.table import Table as RichTable

NARROW = 60
"""A first column of up to this many characters is not wrapped."""


@dataclass(frozen=True, slots=True)
class Table:
    """Rows under a header. Numeric columns are right-aligned."""

    title: str
    header: Sequence[str]
    rows: Sequence[Sequence[str]]
    note: str = ""

    @property
    def _is_narrow(self) -> bool:
        """Whether the first column leaves enough room for the others."""
        return max((len(row[0]) for row in self.rows), default=0) <= NARROW

    def _is_text(self, column: int) -> bool:
        cells = {row[column].lstrip("`") for row in self.rows} - {"never"}  # that is a duration
        return not column or any(cell[:1].isalpha() for cell in cells)

    def rich(self) -> RichTable:
        table = RichTable(title=self.title, caption=self.note or None, title_justify="left")
        for index, name in enumerate(self.header):
            longest_word = max((len(word) for word in name.split()), default=0)
            table.add_column(
                name,
                justify="left" if self._is_text(index) else "right",
                no_wrap=not index and self._is_narrow,
                min_width=longest_word,
            )
        for row in self.rows:
            table.add_row(*row)
        return table

    def markdown(self) -> str:
        rules = ["---" if self._is_text(at) else "---:" for at in range(len(self.header))]
        lines = [f"| {' | '.join(cells)} |" for cells in (self.header, rules, *self.rows)]
        title = self.title and f"**{self.title}**"
        return "\n\n".join(filter(None, [title, "\n".join(lines), self.note]))
