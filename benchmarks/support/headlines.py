"""The README's headline results, which are copied from the benchmark pages."""

from __future__ import annotations

from pathlib import Path
from typing import Final

HEADLINES: Final = {
    "failover-summary": "failover",
    "clients-summary": "failover",
    "client-summary": "client",
}
"""The page that each topic is copied from."""


def headlines(folder: Path) -> dict[str, str]:
    """Return the text of each topic, with a link to its page."""
    texts = {}
    for topic, name in HEADLINES.items():
        _, _, rest = (folder / f"{name}.md").read_text().partition(f"<!-- {topic}: begin -->")
        text, _, _ = rest.partition(f"<!-- {topic}: end -->")
        texts[topic] = f"{text.strip()} [Details](docs/benchmarks/{name}.md)"
    return texts
