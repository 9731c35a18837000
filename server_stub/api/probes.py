"""The liveness and readiness probes, ``/livez`` and ``/readyz``.

As in etcd 3.6, a probe is a list of named checks, and each check also has its own path.
``?exclude=name`` skips a check. The response lists the checks on failure or with ``?verbose``.

``/livez`` must not depend on a quorum, because restarting a member does not bring one back.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Final

from ...protos.errors import STOPPED, Code, Refusal, Refused
from ...protos.etcdserverpb import CORRUPT, RangeRequest
from ..apply.alarms import name_of
from ..apply.applier import Applier
from ..apply.ranges import read_range
from ..mvcc.store import Store
from ..raft.core import Raft
from ..services.proposals import Proposals
from ..services.reads import Reads
from .call import HttpHandler, HttpRequest, HttpResponse

PLAIN_TEXT: Final = "text/plain; charset=utf-8"
NOT_ALLOWED: Final = HttpResponse(405, b"Method Not Allowed\n", PLAIN_TEXT)
STARTING: Final = Refusal(Code.UNAVAILABLE, "the member is starting and is waiting for a quorum")
LIVEZ: Final = ("serializable_read",)
READYZ: Final = ("data_corruption", "serializable_read", "linearizable_read", "non_learner")

Check = Callable[[], Awaitable[str]]
"""A check, which returns the reason for its failure or an empty string."""


class Checks:
    """A member's health checks, by name."""

    def __init__(
        self,
        proposals: Proposals,
        reads: Reads,
        store: Store,
        applier: Applier,
        raft: Raft,
        is_ready: Callable[[], bool],
    ) -> None:
        self._is_ready = is_ready
        self._proposals = proposals
        self._reads = reads
        self._store = store
        self._applier = applier
        self._raft = raft
        self.by_name: Mapping[str, Check] = {
            "data_corruption": self._data_corruption,
            "serializable_read": self._serializable_read,
            "linearizable_read": self._linearizable_read,
            "non_learner": self._non_learner,
        }

    async def read(self, *, serializable: bool) -> str:
        """Read a key, and return the reason for a failure or an empty string."""
        if not self._proposals.is_open:
            return STOPPED.text
        if not serializable and not self._is_ready():
            return STARTING.text
        try:
            if not serializable:
                await self._reads.barrier()
            read_range(self._store, RangeRequest(key=b"\0", limit=1, keys_only=True))
        except Refused as refused:
            return str(refused)
        return ""

    async def _serializable_read(self) -> str:
        return await self.read(serializable=True)

    async def _linearizable_read(self) -> str:
        return await self.read(serializable=False)

    async def _data_corruption(self) -> str:
        is_corrupt = self._proposals.is_fenced or CORRUPT in self._applier.alarms.active
        return f"alarm activated: {name_of(CORRUPT)}" if is_corrupt else ""

    async def _non_learner(self) -> str:
        return "not supported for learner" if self._raft.is_learner else ""


class Results:
    """The results of past checks, for the metrics."""

    def __init__(self) -> None:
        self.health: Counter[bool] = Counter()
        """The number of ``/health`` responses, by whether the member was healthy."""
        self.newest: dict[tuple[str, str], bool] = {}
        """The latest result, by probe and check."""
        self.counts: Counter[tuple[str, str, bool]] = Counter()
        """The number of runs, by probe, check and result."""

    def add(self, probe: str, name: str, *, ok: bool) -> None:
        """Record the result of a check."""
        self.newest[probe, name] = ok
        self.counts[probe, name, ok] += 1


def routes(checks: Checks, results: Results) -> Mapping[str, HttpHandler]:
    """Return the handlers of the probes and of each of their checks, by path."""
    handlers: dict[str, HttpHandler] = {}
    for probe, names in (("livez", LIVEZ), ("readyz", READYZ)):
        handlers[f"/{probe}"] = _handler(probe, names, checks, results)
        for name in names:
            handlers[f"/{probe}/{name}"] = _handler(probe, (name,), checks, results)
    return handlers


def _handler(probe: str, names: Iterable[str], checks: Checks, results: Results) -> HttpHandler:
    async def handle(request: HttpRequest) -> HttpResponse:
        if request.method != "GET":
            return NOT_ALLOWED
        excluded, lines, ok = set(request.query.get("exclude", ())), [], True
        for name in names:
            if name in excluded:
                continue
            failure = await checks.by_name[name]()
            results.add(probe, name, ok=not failure)
            lines.append(f"[-]{name} failed: {failure}\n" if failure else f"[+]{name} ok\n")
            ok = ok and not failure
        listed = "".join(lines)
        if not ok:
            return HttpResponse(503, (listed + "\n").encode(), PLAIN_TEXT)
        return HttpResponse(
            200, ((listed if "verbose" in request.query else "") + "ok\n").encode(), PLAIN_TEXT
        )

    return handle
