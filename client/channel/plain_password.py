"""The warning that a password or a token is sent to a member unencrypted."""

from __future__ import annotations

import warnings
from collections.abc import Sequence

from ..runtime import events
from ..runtime.stacklevel import caller_stacklevel


class InsecurePasswordWarning(UserWarning):
    """A client with a password or a ready token talks to another host without TLS.

    Where something else encrypts the connection, such as a service mesh, turn it off with
    ``warnings.filterwarnings("ignore", category=InsecurePasswordWarning)``.
    """


def warn_of_password(urls: Sequence[str], secret: str = "password") -> None:
    """Warn about these endpoints; the warning shows the line that called the client."""
    text = f"the {secret} travels unencrypted to {', '.join(urls)}: use https:// or etcds://"
    events.password_in_the_open(urls)
    warnings.warn(text, InsecurePasswordWarning, stacklevel=caller_stacklevel())
