"""Data that earlier releases stored, and members that run on it."""

import tarfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

from etcd_pinwheel.server_stub.local import InProcessMember, LocalMember
from etcd_pinwheel.server_stub.local.loop_thread import LoopThread
from tests.support.paths import PROMISES


def unpack(archive: str, place: Path) -> Path:
    with tarfile.open(PROMISES / archive) as packed:
        packed.extractall(place, filter="data")
    return place


@contextmanager
def members_on(
    directory: Path,
    peer_urls: Mapping[str, str | None],
    *flags: str,
    binaries: Mapping[str, Path | None] | None = None,
) -> Iterator[list[str]]:
    """Run the members whose data is in a directory, and kill them at the end.

    With ``binaries``, each member is a separate process, and the kill is a real SIGKILL. A member
    runs the program under its name, or else this version's server.
    """
    with ExitStack() as running:
        loop = LoopThread("members")
        running.callback(loop.close)
        members = []
        for name, peer_url in peer_urls.items():
            own = [f"--data-dir={directory / name}", *flags]
            if peer_url:
                own.append(f"--listen-peer-urls={peer_url}")
            members.append(
                InProcessMember(loop, *own, name=name)
                if binaries is None
                else LocalMember(*own, name=name, binary=binaries.get(name))
            )
            running.callback(members[-1].close)
            members[-1].launch()
        for member in members:
            member.wait_until_ready()
        yield [member.endpoint for member in members]
