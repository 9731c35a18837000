"""Parse the ``proxy`` setting."""

from dataclasses import dataclass, field
from urllib.parse import unquote, urlsplit
lazy import base64

from ..arguments import is_text
from ..endpoints import is_local_host
from ..errors import ConfigError


@dataclass(frozen=True, slots=True)
class Proxy:
    """An HTTP proxy's address and its Base64-encoded Basic credentials, if any."""

    host: str
    port: int
    authorization: str = field(default="", repr=False)

    @property
    def is_local(self) -> bool:
        """Whether the proxy runs on this machine."""
        return is_local_host(self.host)


def parse_proxy(url: str) -> Proxy:
    """Parse ``http://user:password@host:port``. A ConfigError never includes the URL."""
    problem = "must be an HTTP proxy URL, such as http://host:port"
    if not is_text(url):
        raise ConfigError("proxy", problem)
    try:
        parts = urlsplit(url if "://" in url else f"http://{url}")
        host, port = parts.hostname, parts.port
    except ValueError:
        raise ConfigError("proxy", problem) from None
    if parts.scheme != "http" or not host or parts.path.strip("/"):
        raise ConfigError("proxy", problem)
    authorization = ""
    if parts.username is not None:
        if "://" not in url and not is_local_host(host):
            fixes = "write it with http:// to allow that, or use a proxy on this machine"
            raise ConfigError("proxy", f"its password would be sent in plaintext; {fixes}")
        user = f"{unquote(parts.username)}:{unquote(parts.password or '')}"
        authorization = base64.b64encode(user.encode()).decode()
    return Proxy(host, 80 if port is None else port, authorization)
