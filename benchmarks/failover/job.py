"""A worker's job, and the protocol between the worker and its parent.

The protocol is one line per message on the worker's stdin and stdout:

1. The worker connects and sends READY.
2. The parent sends BEGIN with a time on the monotonic clock, and may later send STOP to end early.
3. The worker sends DONE when its last request has finished.
4. The parent sends AUDIT when all members are healthy again. The worker reads its keys back, saves
   its recording and exits.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from ...base.files import write_private

READY, BEGIN, DONE, STOP, AUDIT = "ready", "begin", "done", "stop", "audit"
TRACEBACK_FILE = "traceback"
"""The file, next to the job's, in which a worker that fails saves its traceback."""
JOIN_SECONDS = 0.025
"""The shortest interval between the starts of a fleet's clients."""


@dataclass(frozen=True, slots=True)
class Job:
    """The load that one worker generates."""

    endpoints: Sequence[str]
    prefix: str
    """The prefix of the keys that it writes."""
    seconds: float
    every_ms: float
    """The interval between puts. 0 means no puts."""
    recording: str = ""
    """The path that it saves its recording to."""
    settings: Mapping[str, Any] = field(default_factory=dict)
    access: Mapping[str, Any] = field(default_factory=dict)
    """The TLS settings and credentials for the cluster."""
    members: Sequence[str] = ()
    """The address of each member, even if ``endpoints`` is a DNS name or a load balancer."""
    dns_name: str = ""
    """The name that resolves to ``members``, if any."""
    import_path: Sequence[str] = ()
    """The parent's ``sys.path``, where a custom policy was found."""
    pin: str = ""
    """The endpoint that the client must pin, or open its streams on, if any."""
    get_every_ms: float = 0.0
    value_size: int = 64
    reads_serializably: bool = False
    compares_members: bool = False
    """Whether a second client sends the same requests to each member in turn."""
    phase: float = 0.0
    """The fraction of the time between two requests by which all requests are delayed."""
    watch_prefix: str = ""
    """The prefix that it watches, if any."""
    require_leader: bool = False
    lease_ttl: int = 0
    """The TTL in seconds of a lease that it keeps alive, if any."""
    clients: int = 1
    """The clients that share the requests. Each has its own connections, watch and lease."""
    worker: int = 0
    workers: int = 1
    """The number of workers that the clients are divided among."""

    @property
    def own_clients(self) -> range:
        return range(self.worker, self.clients, self.workers)

    def save(self, path: Path) -> None:
        write_private(path, json.dumps(asdict(self), default=str).encode())  # It has credentials.

    @classmethod
    def load(cls, path: Path) -> Job:
        return cls(**json.loads(path.read_text()))
