"""Converting events ahead of the consumer changes neither their order nor ``revision``."""

from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel.client.watch.read_position import ReadPosition
from etcd_pinwheel.client.watch.watch import WatchOptions
from etcd_pinwheel.protos.etcdserverpb import WatchCreateRequest, WatchResponse

OPTIONS = WatchOptions(WatchCreateRequest(key=b"k", start_revision=1), True, 100, None, 5.0)


@given(
    st.lists(st.integers(1, 8), min_size=1).map(sorted),
    st.integers(1, 6),
    st.lists(st.sampled_from(["event", "batch", "interrupted", "interrupted batch"])),
)
@example([1, 1], 1, ["event", "interrupted"])
@example([1, 1, 2], 6, ["event", "interrupted batch"])
def test_any_mix_of_reads_delivers_each_event_once(revisions, read_ahead, steps):
    kvs = [{"kv": {"mod_revision": r, "version": n}} for n, r in enumerate(revisions)]
    response, watcher = WatchResponse(events=kvs), OPTIONS.watcher()
    watcher.append(response.events, response.header, 1, complete=True)
    position, read = ReadPosition(OPTIONS), []
    for step in steps:
        if len(read) == len(revisions):
            break
        if step == "batch":
            batch = position.next_batch() or position.consume(watcher.take())
            assert {event.revision for event in batch.events} == {batch.revision}
            read += batch.events
            assert batch.revision not in revisions[len(read) :]
        elif step == "interrupted batch":
            position.take_back((position.next_batch() or position.consume(watcher.take())).events)
        else:
            while (event := position.next_event()) is None:
                position.begin(watcher.take(read_ahead))
            position.take_back([event]) if step == "interrupted" else read.append(event)
        unread = revisions[len(read) :]
        complete = max(set(revisions) - set(unread), default=0)
        assert complete <= position.revision < min(unread, default=9)
    for _ in range(2):
        position.drop_later_revisions()
    last = read[-1].revision if read else 0
    read += iter(position.next_event, None)
    assert [event.kv.version for event in read] == [n for n, r in enumerate(revisions) if r <= last]
    assert position.revision < min(revisions[len(read) :], default=9)
