"""The two processes of a pair: a real etcd and the bundled server, with the same flags."""

import os
from collections.abc import Sequence
from pathlib import Path

from etcd_pinwheel.protos.etcdserverpb import StatusRequest
from etcd_pinwheel.protos.rpcs import MAINTENANCE_STATUS
from etcd_pinwheel.server_stub.local import LocalMember
from etcd_pinwheel.server_stub.local.calls import call_as
from tests.support.real_etcds import CURRENT
from tests.support.waiting import eventually

from .pair import Pair
from .remote import Remote

BINARIES = CURRENT.folder

ETCD = BINARIES / "etcd"

SUBJECT = ETCD if os.environ.get("DIFFERENTIAL_SUBJECT") == "etcd" else None
"""The bundled server is tested. With DIFFERENTIAL_SUBJECT=etcd it is a second etcd. Then every
difference is a bug of the harness, except that the tests of known differences fail."""

ADVERTISED = (
    # The same for both, whatever ports they listen on. So ids and member lists must be equal
    # without masks. Nothing listens on the client port.
    "--initial-advertise-peer-urls=http://127.0.0.1:2380",
    "--initial-cluster=twin=http://127.0.0.1:2380",
    "--advertise-client-urls=http://127.0.0.1:1",
    "--unsafe-no-fsync",
)


PROGRESS = "watch-progress-notify-interval=200ms"
PROGRESS_BY_THE_CLOCK = {
    "etcd_flags": ["--" + PROGRESS if CURRENT.is_since("3.6") else "--experimental-" + PROGRESS],
    "our_flags": ["--" + PROGRESS],
}
"""Flags that send five progress notifications per second."""


def wait_for_storage_version(member: LocalMember) -> None:
    """Wait until a new etcd has upgraded its storage, which can take 4 s after it is ready."""
    if not CURRENT.is_since("3.6"):
        return

    def is_current() -> bool:
        status = call_as(None, member.endpoint, MAINTENANCE_STATUS, StatusRequest(), 60)
        return status.storageVersion.split(".")[:2] == status.version.split(".")[:2]

    eventually(is_current, 60)


class Servers:
    """Both processes and their channels. ``flags`` apply to both.

    ``subject`` is the server to compare with etcd. Pass ``ETCD`` to compare clients instead.
    """

    def __init__(
        self,
        *flags: str,
        etcd_flags: Sequence[str] = (),
        our_flags: Sequence[str] = (),
        subject: Path | None = SUBJECT,
    ) -> None:
        if subject is not None:
            our_flags = etcd_flags
        self.etcd = LocalMember(*ADVERTISED, *flags, *etcd_flags, binary=ETCD, name="twin")
        self.bundled = LocalMember(*ADVERTISED, *flags, *our_flags, binary=subject, name="twin")
        try:
            self.etcd.start()
            self.bundled.start()
            for member in (self.etcd, self.bundled):
                wait_for_storage_version(member)
        except BaseException:
            self.etcd.close()
            self.bundled.close()
            raise
        self.pair = Pair(
            Remote("etcd", self.etcd.endpoint), Remote("bundled", self.bundled.endpoint)
        )

    @property
    def alive(self) -> bool:
        return self.etcd.is_alive and self.bundled.is_alive

    def kill_and_restart(self) -> None:
        """Kill both at once, and start them again."""
        members = (self.etcd, self.bundled)
        for member in members:
            member.kill()
        for member in members:
            member.launch()
        for member in members:
            member.wait_until_ready()

    def close(self) -> None:
        self.pair.close()
        self.etcd.close()
        self.bundled.close()
