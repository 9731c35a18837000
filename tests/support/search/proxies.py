"""Proxies in front of every member, modeled inside the members so that they add no hop."""

from contextlib import ExitStack, contextmanager
from dataclasses import replace
from unittest import mock

from etcd_pinwheel.client.watch import watcher
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code, Refusal, Refused
from etcd_pinwheel.server_stub import api
from etcd_pinwheel.server_stub.api import watch
from etcd_pinwheel.server_stub.api.call import Pieces

GATEWAY_HEADER = {"authorization": "Bearer for-a-gateway"}
"""etcd takes this header for a token if the request has no other."""
BATCH_REVISIONS = 4
"""Stands for etcd's 1,000, which no plan writes."""
MAX_RESPONSE_BYTES = 250_000
_WRITES = (rpcs.KV_PUT, rpcs.KV_TXN, rpcs.KV_DELETE_RANGE)


@contextmanager
def grpc_proxy():
    """Treat watches like etcd's grpc-proxy, and reject large responses to applied writes."""
    ranges = set()

    class ProxiedStream(watch._Stream):
        def __init__(self, *args):
            super().__init__(*args)
            self._merged = {}
            """For each watch on a shared range, the history's end and the revisions sent of it."""

        async def read(self, requests):
            await super().read(r async for r in requests if not r.HasField("progress_request"))

        def _create(self, request):
            request.watch_id = 0
            super()._create(request)
            created, keys = self._responses[-1], (request.key, request.range_end)
            if keys in ranges:
                self._merged[created.watch_id] = created.header.revision, set()
            ranges.add(keys)

        def _reject_create(self, reason):
            super()._reject_create(reason)
            self._responses[-1].ClearField("header")

        def batches(self):
            return [each for each in map(self._merge, super().batches()) if each is not None]

        def _merge(self, batch):
            """Drop what follows the first response of a shared watch's history."""
            if batch.watch_id not in self._merged or not batch.events:
                return batch
            end, sent = self._merged[batch.watch_id]
            revisions = {event.kv.mod_revision for event in batch.events}
            history = sorted(sent | {each for each in revisions if each <= end})
            sent.update(history[:BATCH_REVISIONS])
            if skipped := set(history) - sent:
                events = [e for e in batch.events if e.kv.mod_revision < min(skipped)]
                return replace(batch, events=events, revision=end) if events else None
            return batch

    with (
        mock.patch.object(watch, "_Stream", ProxiedStream),
        mock.patch.object(watcher, "BATCH_REVISIONS", BATCH_REVISIONS),
        _wrapping_methods(_limit_response),
    ):
        yield


def gateway():
    """Reject every request that lacks a header."""

    def require_header(method):
        def serve(request, call):
            if call.metadata.get("authorization") != GATEWAY_HEADER["authorization"]:
                raise Refused(Refusal(Code.PERMISSION_DENIED, "the gateway requires a header"))
            return method.serve(request, call)

        return replace(method, serve=serve)

    return _wrapping_methods(require_header)


PROXIES = {None: ExitStack, "grpc_proxy": grpc_proxy, "gateway": gateway}


def is_oversized(error):
    """Return whether an error is the proxy's rejection of a response."""
    return "larger than max" in str(error)


def _limit_response(method):
    async def limit(responding):
        response = await responding
        size = response.size_bytes if isinstance(response, Pieces) else response.ByteSize()
        if size > MAX_RESPONSE_BYTES:
            text = f"grpc: received message larger than max ({size} vs. {MAX_RESPONSE_BYTES})"
            raise Refused(Refusal(Code.RESOURCE_EXHAUSTED, text))
        return response

    if method.rpc not in _WRITES:
        return method
    return replace(method, serve=lambda request, call: limit(method.serve(request, call)))


def _wrapping_methods(wrap):
    # The package imports it lazily, and would keep whatever its own module had at that moment
    guarded = api.guarded
    return mock.patch.object(api, "guarded", lambda *args: wrap(guarded(*args)))
