"""A member with TLS and a user."""

from dataclasses import dataclass
from pathlib import Path

from etcd_pinwheel import Client
from tests.support.certificates import Signed


@dataclass(frozen=True)
class Secured:
    """A real etcd that requires a client certificate and has the user "driver"."""

    endpoint: str
    ca: Path
    signed: Signed
    """The certificate for clients."""
    root: Client
    password: str = "p@ss/word"

    def permit(self, *prefixes: str) -> None:
        """Let the user read and write these prefixes and nothing else."""
        auth = self.root.auth
        for name in ("root", "driver"):
            auth.add_user(name, self.password)
            auth.add_role(name)
            auth.grant_role(name, name)
        for prefix in prefixes:
            auth.grant_permission("driver", prefix, prefix=True)
        auth.enable()
