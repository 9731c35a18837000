"""An HTTP client for the web servers that tests start."""

import urllib.request


def answer_of(address: str) -> str | None:
    """Return the body of a page, or None if the server is not ready."""
    try:
        with urllib.request.urlopen(f"http://{address}", timeout=30) as answer:
            return str(answer.read().decode())
    except OSError:
        return None
