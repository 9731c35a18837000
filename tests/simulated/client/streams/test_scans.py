"""Paged reads over RangeStream, under faults."""

import asyncio
import gc

import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from prometheus_client import CollectorRegistry

from etcd_pinwheel import ClientClosed, Compacted, Interceptor
from etcd_pinwheel.client.channel.connection import MAX_RESPONSE_BYTES
from etcd_pinwheel.client.streams import scan
from etcd_pinwheel.client.transport.http2.calls import StreamCall
from etcd_pinwheel.http2.client import ClientSide
from etcd_pinwheel.protos.rpcs import KV_RANGE_STREAM
from tests.support.faults.simulated import PROMPT, simulated, streaming
from tests.support.secured.simulated import ALICE, enable_auth

pytestmark = simulated("--max-request-bytes=40000")
KEYS = [b"a/%04d" % number for number in range(600)]


@pytest.fixture(autouse=True)
def small_scale(monkeypatch):
    monkeypatch.setattr(scan, "CHEAP_COUNT", 20)
    monkeypatch.setattr(scan, "MIN_STREAMED_PAGE", 10)
    monkeypatch.setattr(ClientSide, "stream_window", 65_535)


async def begin(cluster, etcd):
    """Return a scan that has read two pages, and the member that streams the rest."""
    await etcd.put_many(dict.fromkeys(KEYS, bytes(4000)), batch_size=8)
    pages = etcd.pages("a/", prefix=True, page_size=10)
    assert [kv.key for _ in range(2) for kv in await anext(pages)] == KEYS[:20]
    (member,) = streaming(cluster, etcd)
    return pages, member


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("fault", ["kill", "pause"])
async def test_a_scan_resumes_on_another_member_at_its_revision(cluster, etcd, fault):
    pages, member = await begin(cluster, etcd)
    if member is cluster.leader():
        await cluster.move_leader(next(each for each in cluster if each is not member))
    await etcd.delete(KEYS[-1])
    getattr(member, fault)()
    keys, hosts = KEYS[:20], set()
    async for page in pages:
        assert (len(page), page.count, page.more) == (10, 600 - len(keys), len(keys) < 590)
        keys += [kv.key for kv in page]
        hosts.update(streaming(cluster, etcd))
    assert keys == KEYS
    assert hosts - {member}


async def test_a_slow_consumer_keeps_its_stream_in_bounded_memory(cluster, connect):
    etcd = connect(timeout=1)
    pages, member = await begin(cluster, etcd)
    await asyncio.sleep(60)
    calls = [each for each in gc.get_objects() if issubclass(type(each), StreamCall)]
    unread = sum(len(message) for call in calls if not call.ended for message in call._messages)
    assert 0 < unread < 4 * ClientSide.stream_window
    assert streaming(cluster, etcd) == [member]
    assert [kv.key async for page in pages for kv in page] == KEYS[20:]


async def test_a_dropped_scan_ends_its_stream(cluster, etcd):
    await begin(cluster, etcd)
    await asyncio.sleep(PROMPT)
    assert not streaming(cluster, etcd)


async def test_a_compaction_ends_a_scan(cluster, etcd):
    pages, _ = await begin(cluster, etcd)
    await etcd.compact((await etcd.put("other")).revision)
    with pytest.raises(Compacted):
        _ = [page async for page in pages]


async def test_closing_the_client_ends_a_scan(cluster, etcd):
    pages, _ = await begin(cluster, etcd)
    await etcd.close()
    with pytest.raises(ClientClosed):
        await anext(pages)


async def test_a_confined_user_streams_a_namespace_without_its_markers(cluster, connect):
    await enable_auth(cluster)
    etcd = connect(**ALICE)
    inner = etcd.namespace("a/").with_options(metadata={"x-app": "test"})
    names = [b"%c%02d" % (first, number) for first in b"1x" for number in range(50)]
    await inner.put_many(dict.fromkeys(names, b""))
    await inner.put(names[0], retry="exactly_once")
    keys, was_streamed = [], False
    async for page in inner.pages("", prefix=True, page_size=10):
        assert page.count == len(names) - len(keys)
        keys += [kv.key for kv in page]
        was_streamed |= bool(streaming(cluster, etcd))
    assert keys == names
    assert was_streamed


async def test_interceptors_see_every_key(etcd, connect):
    class Decrypt(Interceptor):
        def after(self, call, response, error):
            for kv in response.kvs:
                kv.value = b"plain"

    await etcd.put_many(dict.fromkeys(KEYS, b"secret"))
    pages = connect(interceptors=[Decrypt()]).pages("a/", prefix=True, page_size=10)
    assert [kv.value async for page in pages for kv in page] == [b"plain"] * len(KEYS)


async def test_each_streamed_page_is_measured_and_traced(cluster, connect):
    registry, spans, provider = CollectorRegistry(), InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(spans))
    pages, _ = await begin(cluster, connect(metrics=registry, tracing=provider))
    assert len([page async for page in pages]) == 58
    labels = {"rpc": "Range", "code": "OK"}
    assert registry.get_sample_value("etcd_client_call_duration_seconds_count", labels) == 60
    assert sum(span.name.endswith("/Range") for span in spans.get_finished_spans()) == 60


@pytest.mark.parametrize("corrects_count", [False, True])
@pytest.mark.parametrize("hidden", [3, 15, 29])
async def test_an_interceptor_may_hide_keys_from_a_scan(connect, hidden, corrects_count):
    class Hide(Interceptor):
        def after(self, call, response, error):
            for kv in [kv for kv in getattr(response, "kvs", ()) if kv.key == KEYS[hidden]]:
                response.kvs.remove(kv)
                response.count -= corrects_count

    etcd = connect(interceptors=[Hide()])
    await etcd.put_many(dict.fromkeys(KEYS[:30], ""))
    keys = [kv.key async for page in etcd.pages("a/", prefix=True, page_size=10) for kv in page]
    assert keys == KEYS[:hidden] + KEYS[hidden + 1 : 30]


async def test_an_oversized_message_ends_the_stream_but_not_the_scan(cluster, etcd, monkeypatch):
    monkeypatch.setitem(MAX_RESPONSE_BYTES, KV_RANGE_STREAM, 100_000)
    await etcd.put_many(dict.fromkeys(KEYS, b"v"))
    await etcd.put_many({b"a/z%03d" % number: bytes(4000) for number in range(300)}, batch_size=8)
    keys, was_streaming = [], []
    async for page in etcd.pages("a/", prefix=True, page_size=10):
        keys += [kv.key for kv in page]
        was_streaming.append(bool(streaming(cluster, etcd)))
    assert keys == sorted(set(keys))
    assert len(keys) == 900
    assert was_streaming[1]
    assert not any(was_streaming[60:])
