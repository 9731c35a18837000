"""The warning about credentials that are sent in plaintext."""

from collections.abc import Sequence

from ...base import environment
from ..runtime import events
from ..runtime.warning import warn


class InsecurePasswordWarning(UserWarning):
    """The client sends a password or a pre-issued token to a remote host without TLS.

    If another layer encrypts the connection, such as a service mesh, silence the warning with
    ``warnings.filterwarnings("ignore", category=InsecurePasswordWarning)``.
    """


def warn_plaintext_credentials(urls: Sequence[str], secret: str = "password") -> None:
    """Warn about plaintext endpoints, attributing the warning to the application's calling line."""
    if environment.current().is_simulated:  # nothing leaves the process
        return
    text = f"the {secret} is sent in plaintext to {', '.join(urls)}: use https:// or etcds://"
    events.password_in_the_open(urls)
    warn(text, InsecurePasswordWarning)
