"""A browser launcher that keeps the console's token off the command line."""

import os
import threading
import webbrowser
from collections.abc import Iterator
from contextlib import contextmanager
from html import escape
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from ....base.files import write_private
from ....client.platforms import ALWAYS_HAS_DESKTOP

REDIRECT_PAGE: Final = """<!doctype html>
<meta charset="utf-8">
<meta http-equiv="refresh" content="0; url={url}">
<title>pinwheel console</title>
<a href="{url}">pinwheel console</a>
"""


@contextmanager
def opened(url: str) -> Iterator[None]:
    """Open a URL through a private redirect page, which is deleted when the block ends.

    The URL contains the access token, and other local users can read the browser's command line.
    """
    with TemporaryDirectory(prefix="pinwheel-") as directory:  # mode 0700
        page = Path(directory) / "console.html"
        write_private(page, REDIRECT_PAGE.format(url=escape(url)).encode())
        # With some browsers, webbrowser.open blocks until the browser exits.
        thread = threading.Thread(target=webbrowser.open, args=(page.as_uri(),), daemon=True)
        thread.start()
        yield


def is_available() -> bool:
    """Return whether a graphical browser is likely. A text browser would take over the terminal."""
    if ALWAYS_HAS_DESKTOP:
        return True
    return any(map(os.environ.get, ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")))
