"""The HTTP endpoints for health, version and metrics."""

import json
from collections.abc import Awaitable, Callable, Mapping
from functools import cached_property
from typing import Final

from ..apply.alarms import name_of
from ..latencies import DISK_BOUNDS_SECONDS, Latencies
from ..member.member import Member
from ..raft.messages import NO_MEMBER
from ..version import versions_of
from . import probes
from .call import ClientBytes, HttpHandler, HttpRequest, HttpResponse, Method
lazy from .metrics import Metrics

_PLAIN_TEXT: Final = probes.PLAIN_TEXT


class Http:
    """The handlers for a member's monitoring endpoints."""

    def __init__(
        self,
        member: Member,
        methods: Mapping[str, Method],
        traffic: ClientBytes,
        is_ready: Callable[[], bool],
    ) -> None:
        """Keep the whole ``member``, because the metrics read from nearly all of its components."""
        self._methods = methods
        self._traffic = traffic
        self._member = member
        self._proposals = member.proposals
        self._applier = member.applier
        self._raft = member.raft
        self._checks = probes.Checks(
            member.proposals, member.reads, member.store, member.applier, member.raft, is_ready
        )
        self._results = probes.Results()
        self._syncs = Latencies(DISK_BOUNDS_SECONDS)
        self._commits = Latencies(DISK_BOUNDS_SECONDS)
        member.wal.on_sync = self._syncs.observe
        member.backend.on_commit = self._commits.observe

    @cached_property
    def _metrics(self) -> Metrics:
        """The metrics, created on first use because ``prometheus_client`` is slow to import."""
        return Metrics(
            self._member,
            self._methods,
            self._traffic,
            self._results,
            self._syncs,
            self._commits,
        )

    def routes(self) -> Mapping[str, HttpHandler]:
        """Return the handlers by path."""
        return {
            "/health": _get_only(self.health),
            "/version": _get_only(self.version),
            "/metrics": _get_only(self.metrics),
            **probes.routes(self._checks, self._results),
        }

    async def health(self, request: HttpRequest) -> HttpResponse:
        """Respond with 200 if the member can serve requests, or with 503 and the reason.

        ``exclude=NOSPACE`` ignores that alarm, and ``serializable=true`` does not require a leader.
        """
        serializable = request.query.get("serializable") == ["true"]
        reason = await self._problem(set(request.query.get("exclude", ())), serializable)
        self._results.health[not reason] += 1
        health = _json({"health": "false" if reason else "true", "reason": reason})
        if reason:
            return HttpResponse(503, health + b"\n", _PLAIN_TEXT)
        return HttpResponse(200, health, _PLAIN_TEXT)  # etcd labels this JSON as plain text

    async def _problem(self, excluded: set[str], serializable: bool) -> str:
        """Return why the member cannot serve requests, or an empty string if it can."""
        if self._proposals.is_fenced:
            return "ALARM CORRUPT"
        for alarm in self._applier.alarms.raised():
            if name_of(alarm.alarm) not in excluded:
                return f"ALARM {name_of(alarm.alarm)}"
        if not serializable and self._raft.leader == NO_MEMBER:
            return "RAFT NO LEADER"
        if not self._proposals.is_open:
            return "SERVER STOPPED"
        failure = await self._checks.read(serializable=serializable)
        return f"RANGE ERROR:{failure}" if failure else ""

    async def version(self, request: HttpRequest) -> HttpResponse:
        """Respond with the server, cluster and storage versions."""
        versions = versions_of(self._member.version, self._applier.membership.version)
        return HttpResponse(200, _json(versions))

    async def metrics(self, request: HttpRequest) -> HttpResponse:
        """Respond with the metrics in the Prometheus text format."""
        return HttpResponse(200, self._metrics.expose(), self._metrics.content_type)


def _get_only(
    handler: Callable[[HttpRequest], Awaitable[HttpResponse]],
) -> HttpHandler:
    async def handle(request: HttpRequest) -> HttpResponse:
        return await handler(request) if request.method == "GET" else probes.NOT_ALLOWED

    return handle


def _json(content: Mapping[str, str]) -> bytes:
    return json.dumps(content, separators=(",", ":")).encode()
