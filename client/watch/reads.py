"""The unary reads that a watch machine asks its pump to run."""

from dataclasses import dataclass, field
from functools import partial

from ...protos.errors import Code
from ...protos.etcdserverpb import RangeRequest, RangeResponse, ResponseHeader, StatusRequest
from ...protos.rpcs import KV_RANGE, MAINTENANCE_STATUS
from ..errors import EtcdError, NotSent, PermissionDenied
from ..interceptors.caller import Caller
from ..runtime import events
from ..runtime.flow import CallBlocking, Flow
from ..streams.pump import application_failure
from ..streams.stream import Read


@dataclass(frozen=True, slots=True)
class ReadRevision(Read[ResponseHeader | None]):
    """Read the store's revision linearizably. The result is None if that fails."""

    key: bytes
    """A key that the user may read."""
    range_end: bytes = b""

    def run(self, caller: Caller, endpoint: str) -> Flow[ResponseHeader | None]:
        request = RangeRequest(key=self.key, range_end=self.range_end, count_only=True)
        reply = yield from _try_range(caller, request)
        return None if reply is None else reply.header


@dataclass(frozen=True, slots=True)
class RangeSummary:
    """The number of keys in a range, and their highest ``mod_revision`` or 0."""

    count: int
    mod_revision: int
    header: ResponseHeader = field(compare=False)


@dataclass(frozen=True, slots=True)
class Summaries:
    """The result of SummarizeRange. None stands for a read that was omitted or has failed."""

    earlier: RangeSummary | None = None
    current: RangeSummary | None = None
    scan_seconds: float = 0.0


@dataclass(frozen=True, slots=True)
class SummarizeRange(Read[Summaries]):
    """Summarize a range at an earlier revision and now, with linearizable reads."""

    key: bytes
    range_end: bytes
    earlier_revision: int
    """0 omits the first read."""

    def run(self, caller: Caller, endpoint: str) -> Flow[Summaries]:
        # A cheap read comes first, so that an outage does not pass for an expensive scan
        if (yield from ReadRevision(self.key).run(caller, endpoint)) is None:
            return Summaries()
        started, earlier = caller.now(), None
        if self.earlier_revision:
            earlier = yield from self._summarize(caller, self.earlier_revision)
        current = yield from self._summarize(caller, 0)
        return Summaries(earlier, current, caller.now() - started)

    def not_started(self) -> Summaries:
        return Summaries()

    def _summarize(self, caller: Caller, revision: int) -> Flow[RangeSummary | None]:
        request = RangeRequest(
            key=self.key,
            range_end=self.range_end,
            revision=revision,
            sort_target=RangeRequest.MOD,
            sort_order=RangeRequest.DESCEND,
            keys_only=True,
            limit=1,
        )
        reply = yield from _try_range(caller, request)
        if reply is None:
            return None
        newest = reply.kvs[0].mod_revision if reply.kvs else 0
        return RangeSummary(reply.count, newest, reply.header)


@dataclass(frozen=True, slots=True)
class ReadVersion(Read[str | None]):
    """Read the version of the stream's member, such as ``3.5.8``, or None if that fails.

    Some releases allow Status only for root, but serve the version page to anyone.
    """

    stream: int
    """The stream's sequence number."""

    def run(self, caller: Caller, endpoint: str) -> Flow[str | None]:
        subchannel = caller.channel.pool.current.get(endpoint)
        if subchannel and subchannel.info.version:
            return subchannel.info.version
        try:
            reply = yield from caller.at(endpoint, MAINTENANCE_STATUS, StatusRequest())
        except PermissionDenied:
            return (yield from _read_version_page(caller, endpoint))
        except Exception as error:
            if caller.channel.has_endpoint(endpoint):  # a removed one raises InvalidArgument
                events.unexpected_error(error)
            return None
        return reply.version


@dataclass(frozen=True, slots=True)
class CheckPermission(Read[EtcdError | None]):
    """Read one key of a range. The result is the error, or None if the user may read it."""

    key: bytes
    range_end: bytes

    def run(self, caller: Caller, endpoint: str) -> Flow[EtcdError | None]:
        request = RangeRequest(key=self.key, range_end=self.range_end, limit=1, keys_only=True)
        try:
            yield from caller.invoke(KV_RANGE, request)
        except Exception as error:
            if events.is_expected(error):
                return error
            return application_failure("interceptor", error, KV_RANGE)
        return None

    def not_started(self) -> EtcdError:
        return NotSent("no thread is available", code=Code.UNAVAILABLE, rpc=KV_RANGE.path)


def _try_range(caller: Caller, request: RangeRequest) -> Flow[RangeResponse | None]:
    try:
        return (yield from caller.invoke(KV_RANGE, request))
    except Exception as error:
        events.unexpected_error(error)
        return None


def _read_version_page(caller: Caller, endpoint: str) -> Flow[str | None]:
    if caller.version_page is None:
        return None
    try:
        member = caller.channel.pool.current[endpoint].endpoint
        version: str = yield CallBlocking(partial(caller.version_page, member))
    except Exception:  # the page is only a fallback, and may not be served
        return None
    return version
