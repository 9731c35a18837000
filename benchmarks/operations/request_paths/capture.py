"""Packet capture of the traffic between the members and the client, using tcpdump.

The members need no instrumentation and are not slowed down, so any server can be measured. The
kernel filter passes only packets to and from the members' ports, and an end marker.
"""

import os
import re
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember

CLIENT: Final = "client"
PACKET: Final = re.compile(r"^([\d.]+) IP 127\.0\.0\.1\.(\d+) > 127\.0\.0\.1\.(\d+): tcp (\d+)")
DROPPED: Final = re.compile(r"\b([1-9]\d*) packets? dropped by kernel")
READY_SECONDS: Final = 10.0
HEADER_BYTES: Final = 128
"""The captured part of each packet, which sets the size of a slot in the kernel's buffer. With
whole packets the buffer has so few slots that a short stall of tcpdump overflows it."""
BUFFER_KIB: Final = 8192


@dataclass(frozen=True, slots=True)
class Message:
    """One captured packet. The sender and receiver are member names or ``CLIENT``."""

    at: float
    """The capture time, on the clock of ``time.time()``."""
    sender: str
    receiver: str
    size: int


@dataclass(slots=True)
class Capture:
    """The captured messages, available once the ``capturing`` block exits."""

    messages: list[Message] = field(default_factory=list)


@contextmanager
def capturing(cluster: LocalCluster) -> Iterator[Capture]:
    """Capture all messages during the block. Connections must stay open until it exits."""
    members = [each for each in cluster if isinstance(each, LocalMember)]
    ports = [port for each in members for port in (each.client_port, each.peer_port)]
    capture = Capture()
    with TemporaryDirectory() as folder, socket.socket(type=socket.SOCK_DGRAM) as marker:
        marker.bind(("127.0.0.1", 0))
        command = _command(ports, marker.getsockname()[1])
        output, log = Path(folder, "packets"), Path(folder, "stderr")
        with output.open("w") as packets, log.open("w") as stderr:
            tcpdump = subprocess.Popen(command, stdout=packets, stderr=stderr)
        try:
            _wait_for(log, "listening on")
            yield capture
            owners = _owners(members)
            # tcpdump discards its unread packets at SIGINT, so wait until it prints a last one.
            # A full buffer drops that packet too, so keep sending it.
            _wait_for(output, ": UDP", lambda: marker.sendto(b"end", marker.getsockname()))
        finally:
            tcpdump.send_signal(signal.SIGINT)
            tcpdump.wait(READY_SECONDS)
        if dropped := DROPPED.search(log.read_text()):
            raise SystemExit(
                f"the kernel dropped {dropped[1]} packets because tcpdump fell behind; "
                "run the benchmark on a less busy machine"
            )
        capture.messages += _messages(output.read_text(), owners)


def _command(member_ports: list[int], marker_port: int) -> list[str]:
    """Return the tcpdump command line that prints one line per packet."""
    conditions = [*(f"tcp port {port}" for port in member_ports), f"udp port {marker_port}"]
    return [
        *("tcpdump", "-i", "lo", "-l", "-n", "-q", "-tt", "--immediate-mode"),
        f"--snapshot-length={HEADER_BYTES}",
        f"--buffer-size={BUFFER_KIB}",
        " or ".join(conditions),
    ]


def _wait_for(output: Path, expected: str, trigger: Callable[[], object] = lambda: None) -> None:
    """Call ``trigger`` repeatedly until ``output`` contains ``expected``."""
    deadline = time.monotonic() + READY_SECONDS
    while expected not in (text := output.read_text()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"tcpdump did not print {expected!r}; last output: {text[-500:]}")
        trigger()
        time.sleep(0.05)


def _owners(members: list[LocalMember]) -> Mapping[int, str]:
    """Return the member that owns each local port. All other ports belong to the client."""
    owners = {}
    for member in members:
        for name in os.listdir(f"/proc/{member.pid}/fd"):
            with suppress(FileNotFoundError):  # closed since the listing
                inode = os.readlink(f"/proc/{member.pid}/fd/{name}")
                if port := _port_of(inode):
                    owners[port] = member.name
    for member in members:  # a member also owns the connections that it accepted
        owners |= dict.fromkeys((member.client_port, member.peer_port), member.name)
    return owners


def _port_of(inode: str) -> int | None:
    """Return the local port of a socket, or None if it is not a TCP socket."""
    for line in Path("/proc/net/tcp").read_text().splitlines()[1:]:
        fields = line.split()
        if f"socket:[{fields[9]}]" == inode:
            return int(fields[1][-4:], 16)
    return None


def _messages(text: str, owners: Mapping[int, str]) -> Iterator[Message]:
    for line in text.splitlines():
        if (packet := PACKET.match(line)) and int(packet[4]):
            sender, receiver = (owners.get(int(packet[number]), CLIENT) for number in (2, 3))
            yield Message(float(packet[1]), sender, receiver, int(packet[4]))
