"""The reuse of a decrypted client key.

Every connection attempt reads the certificate files again. Decrypting a key is slow by design, up
to a second, so that is repeated only when the contents of the files have changed.
"""

from collections.abc import Callable
from copy import copy
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple
lazy import ssl

from ...base import environment
from ..channel.endpoint_set import DecryptionNeeded
from ..endpoints import Tls
from ..errors import ConfigError
lazy from .certificates import Certificates


class _Entry(NamedTuple):
    certificates: "Certificates"
    outcome: Any
    """The transport's credentials, or the ConfigError that the same files would cause again."""


class KeyCache:
    """The credentials that one client's transport has built from encrypted keys. Thread-safe.

    Args:
        may_block: Returns whether the calling thread may decrypt.
    """

    def __init__(self, may_block: Callable[[], bool] = lambda: True) -> None:
        self._may_block = may_block
        self._entries: dict[Tls, _Entry] = {}
        self._decrypting = environment.current().new_rlock()

    def load[T](
        self, tls: Tls, certificates: Certificates, build: Callable[[Certificates], T]
    ) -> T:
        """Return ``build(certificates)``, from the cache if the key is encrypted.

        Raises ConfigError, OSError or DecryptionNeeded.
        """
        if not certificates.key_password:
            return build(certificates)
        files = replace(tls, server_name=None)  # the endpoints may differ in that alone
        entry = self._entry_for(files, certificates)
        if entry is None:
            decrypt = partial(self._decrypt, files, certificates, build)
            if not self._may_block():
                raise DecryptionNeeded(decrypt)
            entry = decrypt()
        if isinstance(entry.outcome, ConfigError):
            raise copy(entry.outcome)  # each caller needs its own traceback
        credentials: T = entry.outcome
        return credentials

    def _entry_for(self, files: Tls, certificates: Certificates) -> _Entry | None:
        entry = self._entries.get(files)
        return entry if entry and entry.certificates == certificates else None

    def _decrypt(
        self, files: Tls, certificates: Certificates, build: Callable[[Certificates], Any]
    ) -> _Entry:
        with self._decrypting:  # all endpoints reconnect at the same time
            if entry := self._entry_for(files, certificates):
                return entry
            try:
                entry = _Entry(certificates, build(certificates))
            except ConfigError as error:
                if _is_temporary(error):
                    raise
                entry = _Entry(certificates, copy(error))
            self._entries[files] = entry
            return entry


def _is_temporary(error: ConfigError) -> bool:
    """Return whether the system is at fault, as when it has no file descriptor, not the files."""
    return isinstance(error.__cause__, OSError) and not isinstance(error.__cause__, ssl.SSLError)
