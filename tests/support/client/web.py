"""Pages that a test's own web server serves."""

from __future__ import annotations

import urllib.request


def answer_of(address: str) -> str | None:
    """Return the text of a page; None: there is none yet."""
    try:
        with urllib.request.urlopen(f"http://{address}", timeout=30) as answer:
            return str(answer.read().decode())
    except OSError:
        return None
