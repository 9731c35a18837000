"""The endpoints that a client may derive from URLs that a server or DNS advertises.

Such a URL is not the application's choice. It can neither turn TLS off, nor consent to sending
credentials in plaintext.
"""

from collections.abc import Collection, Iterable
from contextlib import suppress

from .endpoints import Endpoint, with_plaintext_consent
from .errors import ConfigError


def usable_endpoints(
    urls: Iterable[str], known: Collection[Endpoint], *, has_tls: bool = False
) -> list[Endpoint]:
    """Return the endpoints for a member's client URLs, without those that would drop TLS.

    A known endpoint stays as it is. A new one must use TLS if any known one does, and consents to
    plaintext only if a known one does. Invalid URLs are skipped.

    Args:
        urls: The advertised URLs.
        known: The endpoints that the application chose, or that were derived from those.
        has_tls: Whether the client has TLS settings that apply to all endpoints.
    """
    by_url = {each.url: each for each in known}
    requires_tls = has_tls or any(each.secure for each in known)
    has_consent = any(each.scheme_given and each.url.startswith("http:") for each in known)
    usable = []
    for url in urls:
        with suppress(ConfigError):
            endpoint = Endpoint(url)
            if endpoint.url in by_url:
                usable.append(by_url[endpoint.url])
            elif endpoint.secure or not requires_tls:
                usable.append(with_plaintext_consent(endpoint, has_consent))
    return usable
