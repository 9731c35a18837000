"""The generated TLS files of a local cluster."""

import shutil
import tempfile
import weakref
from collections.abc import Sequence
from pathlib import Path
from typing import Final, TypedDict

from ...base.files import write_private
from ..extras import how_to_install
from .errors import LocalMemberError
lazy from ..self_signed import generate_chain

_MUTUAL_TLS_FLAGS: Final = frozenset({"--client-cert-auth", "--client-cert-auth=true"})


class ClientSettings(TypedDict, total=False):
    """The paths of a client's TLS files, under the names of the client's settings."""

    ca: str
    cert: str
    key: str


class Certificates:
    """A temporary CA, and one certificate for the local host that members and clients share.

    The files exist until ``delete()`` or garbage collection.

    Args:
        flags: The cluster's etcd flags, which determine whether clients need a certificate.
        for_peers: Whether the members also use TLS with each other.
    """

    def __init__(self, flags: Sequence[str], *, for_peers: bool) -> None:
        try:
            contents = generate_chain()
        except ModuleNotFoundError as missing:
            raise LocalMemberError(f"{missing}; {how_to_install(missing)}") from missing
        directory = Path(tempfile.mkdtemp(prefix="etcd-pinwheel-tls-"))
        self.delete = weakref.finalize(self, shutil.rmtree, directory, ignore_errors=True)
        ca, cert, key = paths = [directory / f"{name}.pem" for name in ("ca", "cert", "key")]
        for path, content in zip(paths, contents, strict=True):
            write_private(path, content)

        self.client_settings = ClientSettings(ca=str(ca))
        self.flags = [f"--cert-file={cert}", f"--key-file={key}"]
        # A trusted CA alone makes etcd require client certificates, so it cannot be the default.
        if _MUTUAL_TLS_FLAGS.intersection(flags):
            self.flags.append(f"--trusted-ca-file={ca}")
            self.client_settings.update({"cert": str(cert), "key": str(key)})
        if for_peers:
            self.flags += [
                f"--peer-cert-file={cert}",
                f"--peer-key-file={key}",
                f"--peer-trusted-ca-file={ca}",
            ]
