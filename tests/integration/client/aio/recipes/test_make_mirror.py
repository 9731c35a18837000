"""Mirrors into another cluster, of both clients, between the two servers, and under faults."""

import random
import shutil
import threading
from collections.abc import Callable
from itertools import count
from typing import Any

import pytest

from etcd_pinwheel import (
    Client,
    InvalidArgument,
    MirrorConflict,
    MirrorProgress,
    TimedOut,
    WaitTimedOut,
    delete,
    put,
)
from etcd_pinwheel.client.aio.recipes import mirror_maker as aio_maker
from etcd_pinwheel.client.recipes.mirroring.copying import Route
from etcd_pinwheel.client.sync.recipes import mirror_maker as sync_maker
from etcd_pinwheel.client.sync.recipes.mirror_copy import MirrorCopy
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.contract import mirrored_contents
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
KEY = "__etcd_pinwheel/mirrors/"


def test_a_prefix_is_copied_and_followed(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    direct.txn().then(put("a/x", "1"), put("a/y", "1"), put("b", "1")).commit()
    with etcd.make_mirror(destination, prefix="a/", dest_prefix="copy/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"copy/x": "1", "copy/y": "1"}
        direct.txn().then(put("a/x", "2"), delete("a/y"), put("a/z", "1")).commit()
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"copy/x": "2", "copy/z": "1"}
        assert mirror.copied == 5
        changed = {kv.mod_revision for kv in copy.get_prefix("copy/")}
        assert len(changed) == 1, "one revision"
        eventually(lambda: mirror.lag.seconds < 5, WAIT_SECONDS)
        assert mirror.lag.revisions == 0
        assert not mirror.last_error
        mirror.wait(0.01)
    mirror.wait()
    with pytest.raises(InvalidArgument, match="not open"):
        mirror.sync()


def test_a_full_copy_skips_the_clients_internal_keys(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    lease = direct.leases.grant(60)
    with etcd.make_mirror(destination) as mirror:
        direct.put("held", "1", lease=lease)
        direct.put("x", "1", retry="exactly_once")
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"x": "1", "held": "1"}
        held = copy.get("held")
        assert held is not None
        assert held.lease == 0
        assert copy.count("__etcd_pinwheel/", prefix=True) == 2, "the progress and a record"
        direct.leases.revoke(lease.id)
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"x": "1"}


def test_a_key_that_would_become_empty_is_skipped(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    """The other keys are still copied, and no call waits for the skipped one."""
    direct.txn().then(put("a/", "1"), put("a/x", "1")).commit()
    with etcd.make_mirror(destination, prefix="a/", dest_prefix="") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        direct.txn().then(put("a/", "2"), put("a/x", "2")).commit()
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"x": "2"}


def test_thousands_of_changes_are_one_revision(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    for start in range(0, 3000, 100):
        puts = (put(f"a/{number:04}", "1") for number in range(start, start + 100))
        direct.txn().then(*puts).commit()
    with etcd.make_mirror(destination, prefix="a/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        with copy.watch("a/", prefix=True) as watch:
            direct.delete_prefix("a/")
            mirror.sync(timeout=WAIT_SECONDS)
            batch = watch.next_batch(WAIT_SECONDS)
            assert batch is not None
            assert len(batch.events) == 3000


def test_a_revision_that_is_too_large_is_written_in_parts(
    etcd: Any, direct: Client, connect: Callable[..., Any]
) -> None:
    flags = (QUICK, "--max-request-bytes=20000", "--max-txn-ops=16")
    with (
        LocalMember(*flags) as small,
        Client(small.endpoint) as copy,
        etcd.make_mirror(connect([small.endpoint]), prefix="a/") as mirror,
    ):
        direct.txn().then(*(put(f"a/{number}", "-" * 1000) for number in range(100))).commit()
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == mirrored_contents(direct)
        assert mirror.copied == 100
        assert len({kv.mod_revision for kv in copy.get_prefix("a/")}) > 5


def test_the_first_copy_fits_a_destination_with_low_limits(
    etcd: Any, direct: Client, connect: Callable[..., Any]
) -> None:
    for start in range(0, 300, 100):
        puts = (put(f"a/{number}", "-" * 200) for number in range(start, start + 100))
        direct.txn().then(*puts).commit()
    flags = (QUICK, "--max-request-bytes=20000", "--max-txn-ops=16")
    with (
        LocalMember(*flags) as small,
        Client(small.endpoint) as copy,
        etcd.make_mirror(connect([small.endpoint]), prefix="a/") as mirror,
    ):
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == mirrored_contents(direct)
        direct.delete_prefix("a/")
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {}


def test_a_restarted_mirror_resumes_from_its_progress(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    direct.put("a/x", "1")
    with etcd.make_mirror(destination, prefix="a/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
    for number in range(5):
        direct.put("a/y", str(number))
    with copy.watch("a/", prefix=True) as watch:
        with etcd.make_mirror(destination, prefix="a/") as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
            assert mirror.copied == 5
        assert [watch.next_event(WAIT_SECONDS).text for _ in range(5)] == list("01234")


@pytest.mark.slow
def test_several_revisions_may_become_one(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    """The destination may skip source states, but shows none that never existed."""
    with etcd.make_mirror(destination, prefix="a/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
    states = {}
    for number in range(200):
        ops = [put(f"a/{number % 7}", str(number)), delete(f"a/{number % 5 + 1}")]
        revision = direct.txn().then(*ops[: 1 + (number % 7 != number % 5 + 1)]).commit().revision
        states[revision] = mirrored_contents(direct, "a/")
    with copy.watch("a/", prefix=True) as watch:
        with etcd.make_mirror(destination, prefix="a/", merge=True) as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
        last, seen = mirrored_contents(copy, "a/"), []
        while not seen or seen[-1] != last:
            batch = watch.next_batch(WAIT_SECONDS)
            assert batch is not None
            found = copy.get_prefix("a/", revision=batch.revision)
            seen.append({kv.key.decode(): kv.text for kv in found})
    assert last == states[revision]
    assert len(seen) < 100
    assert all(state in states.values() for state in seen)


def test_after_a_compaction_the_difference_is_written(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    direct.txn().then(put("a/x", "1"), put("a/y", "1"), put("a/gone", "1")).commit()
    with etcd.make_mirror(destination, prefix="a/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
    direct.delete("a/gone")
    direct.compact(direct.put("a/x", "2").revision)
    with etcd.make_mirror(destination, prefix="a/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"a/x": "2", "a/y": "1"}
        assert mirror.copied == 2


def pages_that(monkeypatch: pytest.MonkeyPatch, before: Callable[[bytes, int], None]) -> None:
    """Make the mirror read pages of 8 keys, and call ``before`` ahead of each page."""
    for module in (aio_maker, sync_maker):

        def read_page(
            kv: Any,
            first: bytes,
            prefix: bytes,
            most: int,
            read: Any = module.read_page,
            **more: Any,
        ) -> Any:
            before(first, most)
            return read(kv, first, prefix, most, **more)

        monkeypatch.setattr(module, "FIRST_PAGE_KEYS", 8)
        monkeypatch.setattr(module, "next_page_keys", lambda most, *_, **__: most)
        monkeypatch.setattr(module, "read_page", read_page)


def test_a_first_copy_may_take_longer_than_the_source_keeps_its_history(
    etcd: Any, direct: Client, destination: Any, copy: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Before each page, the source is compacted and keys on both sides of it change."""
    direct.txn().then(*(put(f"a/{number}", "1") for number in range(10, 50))).commit()
    pages: list[bytes] = []

    def compact(first: bytes, most: int) -> None:
        if first not in pages:
            changes = put("a/10", str(first)), delete(f"a/{40 + len(pages)}"), put(first, "2")
            direct.compact(direct.txn().then(*changes).commit().revision)
        pages.append(first)

    pages_that(monkeypatch, compact)
    with etcd.make_mirror(destination, prefix="a/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == mirrored_contents(direct)
    assert pages == sorted(pages), "it never began again"


def test_a_slow_link_gets_smaller_pages(
    etcd: Any, direct: Client, destination: Any, copy: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A page that exceeds the request timeout would otherwise fail forever."""

    def fail(first: bytes, most: int) -> None:
        if most > 4:
            raise TimedOut("too slow", code=Code.DEADLINE_EXCEEDED)

    direct.txn().then(*(put(f"a/{number}", "1") for number in range(10, 20))).commit()
    pages_that(monkeypatch, fail)
    with etcd.make_mirror(destination, prefix="a/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == mirrored_contents(direct)


def test_the_later_of_two_mirrors_takes_over(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    with etcd.make_mirror(destination, prefix="a/") as first:
        first.sync(timeout=WAIT_SECONDS)
        with etcd.make_mirror(destination, prefix="a/") as second:
            direct.put("a/x", "1")
            with pytest.raises(MirrorConflict, match="another mirror has taken over"):
                first.wait(WAIT_SECONDS)
            second.sync(timeout=WAIT_SECONDS)
            assert mirrored_contents(copy) == {"a/x": "1"}
        with pytest.raises(MirrorConflict):
            first.sync()


def test_a_mirror_takes_over_from_one_that_is_writing(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    """This happens when a new version starts before the old one has stopped."""
    stop = threading.Event()

    def write() -> None:
        for number in count():
            if stop.is_set():
                return
            direct.put(f"a/{number % 50}", str(number))

    with etcd.make_mirror(destination, prefix="a/") as first:
        first.sync(timeout=WAIT_SECONDS)
        writer = threading.Thread(target=write)
        writer.start()
        try:
            eventually(lambda: first.copied > 10, WAIT_SECONDS)
            with etcd.make_mirror(destination, prefix="a/") as second:
                with pytest.raises(MirrorConflict, match="another mirror has taken over"):
                    first.wait(WAIT_SECONDS)
                stop.set()
                writer.join()
                second.sync(timeout=WAIT_SECONDS)
                assert mirrored_contents(copy) == mirrored_contents(direct)
        finally:
            stop.set()


class Hurried(MirrorCopy):
    """A destination where a rival mirror writes before each of our transactions.

    After a failed write, the rival backs off for one transaction.
    """

    def __init__(self, client: Client, route: Route, other: MirrorCopy) -> None:
        super().__init__(client, route)
        self._other = other
        self.commits = 0

    def write(self, writes: Any, **progress: Any) -> None:
        self.commits += 1
        try:
            self._other.write(())
        except WaitTimedOut:
            self._other.load()
        super().write(writes, **progress)


def test_a_mirror_takes_over_from_one_that_is_always_faster(direct: Client, copy: Client) -> None:
    route = Route(b"a/", b"a/")
    first = MirrorCopy(copy, route)
    first.take_over(direct, overwrite=False)
    second = Hurried(copy, route, first)
    second.take_over(direct, overwrite=False)
    assert second.commits == 2
    assert second.progress.number > 0
    with pytest.raises(MirrorConflict, match="another mirror has taken over"):
        first.write(())


def test_a_stopped_mirror_does_not_write_any_more(
    etcd: Any, direct: Client, destination: Any, copy: Client
) -> None:
    direct.put("a/x", "1")
    with etcd.make_mirror(destination, prefix="a/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        stopped = destination.stop_mirror("a/")
        assert isinstance(stopped, MirrorProgress)
        assert stopped.revision <= direct.put("a/x", "2").revision
        with pytest.raises(MirrorConflict, match="stopped"):
            mirror.wait(WAIT_SECONDS)
    assert mirrored_contents(copy) == {"a/x": "1"}
    assert destination.stop_mirror("a/") is None
    with pytest.raises(MirrorConflict, match="already has 1 key"):
        etcd.make_mirror(destination, prefix="a/").open()
    with etcd.make_mirror(destination, prefix="a/", overwrite=True) as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"a/x": "2"}


def test_invalid_arguments_are_rejected(
    etcd: Any, server: LocalMember, destination: Any, connect: Callable[..., Any]
) -> None:
    for wrong in (None, server.endpoint):
        with pytest.raises(InvalidArgument, match="destination must be another"):
            etcd.make_mirror(wrong)
    for name in ("prefix", "dest_prefix"):
        with pytest.raises(InvalidArgument, match=f"^{name} must not start with"):
            etcd.make_mirror(destination, **{name: KEY})
    with pytest.raises(InvalidArgument, match="must not overlap"):
        etcd.make_mirror(etcd, prefix="a/", dest_prefix="a/b/")
    with pytest.raises(MirrorConflict, match="is the source itself"):
        etcd.make_mirror(connect([server.endpoint]), prefix="a/").open()
    with etcd.make_mirror(destination, prefix="a/"):
        with pytest.raises(MirrorConflict, match="existing mirror into 'a/'"):
            etcd.make_mirror(destination, prefix="a/b").open()
        with pytest.raises(MirrorConflict, match="itself a mirror of the destination"):
            destination.make_mirror(etcd).open()


def test_a_mirror_works_within_one_cluster(etcd: Any, direct: Client) -> None:
    direct.put("a/x", "1")
    with etcd.make_mirror(etcd, prefix="a/", dest_prefix="b/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(direct) == {"a/x": "1", "b/x": "1"}
        with pytest.raises(MirrorConflict, match="itself a mirror of the destination"):
            etcd.make_mirror(etcd, prefix="b/", dest_prefix="a/", overwrite=True).open()
    with etcd.make_mirror(etcd, prefix="a/", dest_prefix="b/") as mirror:
        mirror.sync(timeout=WAIT_SECONDS)


def test_a_wiped_source_does_not_erase_the_copy(
    own_server: LocalMember, destination: Any, copy: Client, connect: Callable[..., Any]
) -> None:
    source = connect([own_server.endpoint])
    with Client(own_server.endpoint, timeout=WAIT_SECONDS) as direct:
        for number in range(10):
            direct.put("x", str(number))
        with source.make_mirror(destination) as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
            own_server.kill()
            shutil.rmtree(own_server.data_dir / "data")
            own_server.start()
            with pytest.raises(MirrorConflict, match="lost its data"):
                mirror.wait(WAIT_SECONDS)
        assert mirrored_contents(copy) == {"x": "9"}
        with pytest.raises(MirrorConflict, match="lost its data"):
            source.make_mirror(destination).open()
        for number in range(20):
            direct.put("y", str(number))
        with pytest.raises(MirrorConflict, match="history"):
            source.make_mirror(destination).open()
        with source.make_mirror(destination, overwrite=True) as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
        assert mirrored_contents(copy) == {"y": "19"}


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("is_compacted", [False, True])
def test_a_source_that_was_replaced_while_the_destination_was_down(
    own_server: LocalMember,
    other_server: LocalMember,
    copy: Client,
    connect: Callable[..., Any],
    is_compacted: bool,
    set_timeout: Any,
) -> None:
    """The new source has a higher revision, so only its keys reveal the replacement.

    The source is compacted after ``restore --bump-revision``.
    """
    source = connect([own_server.endpoint])
    with (
        Client(own_server.endpoint, timeout=WAIT_SECONDS) as direct,
        FaultProxy(other_server.endpoint) as proxy,
    ):
        direct.put("x", "0")
        direct.put("x", "1")
        destination = connect([proxy.endpoint])
        with source.make_mirror(destination) as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
            set_timeout(destination, 0.5)
            proxy.refuse()
            proxy.cut()
            direct.put("x", "2")
            eventually(lambda: bool(mirror.last_error), WAIT_SECONDS)
            own_server.kill()
            shutil.rmtree(own_server.data_dir / "data")
            own_server.start()
            direct.put("x", "0")
            for number in range(20):
                last = direct.put("y", str(number)).revision
            if is_compacted:
                direct.compact(last)
            set_timeout(destination, WAIT_SECONDS)
            proxy.heal()
            with pytest.raises(MirrorConflict, match="history"):
                mirror.wait(WAIT_SECONDS)
            with pytest.raises(MirrorConflict, match="history"):
                source.make_mirror(connect([other_server.endpoint])).open()
        assert mirrored_contents(copy) == {"x": "1"}


def test_applications_that_switch_to_the_copy_lose_nothing(
    server: LocalMember, direct: Client, destination: Any, copy: Client, connect: Callable[..., Any]
) -> None:
    """The source recovers while the mirror is still running."""
    with FaultProxy(server.endpoint) as proxy:
        source = connect([proxy.endpoint])
        with source.make_mirror(destination, prefix="a/") as mirror:
            direct.put("a/x", "1")
            mirror.sync(timeout=WAIT_SECONDS)
            proxy.refuse()
            proxy.cut()
            direct.put("a/x", "2")
            copy.put("a/x", "moved")
            proxy.heal()
            with pytest.raises(MirrorConflict, match="in use: another client has changed 'a/x'"):
                mirror.wait(WAIT_SECONDS)
        assert mirrored_contents(copy) == {"a/x": "moved"}


def test_the_lag_grows_while_the_destination_is_down(
    etcd: Any,
    direct: Client,
    other_server: LocalMember,
    copy: Client,
    connect: Callable[..., Any],
    logged: list[dict[str, Any]],
    set_timeout: Any,
) -> None:
    with FaultProxy(other_server.endpoint) as proxy:
        destination = connect([proxy.endpoint])
        with etcd.make_mirror(destination, prefix="a/") as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
            set_timeout(destination, 0.5)
            proxy.refuse()
            proxy.cut()
            for number in range(10):
                direct.put("a/x", str(number))
            eventually(lambda: mirror.lag.revisions >= 9, WAIT_SECONDS)
            eventually(lambda: bool(mirror.last_error), WAIT_SECONDS)
            with pytest.raises(WaitTimedOut):
                mirror.sync(timeout=0)  # any other value also limits its read of the source
            set_timeout(destination, WAIT_SECONDS)
            proxy.heal()
            mirror.sync(timeout=WAIT_SECONDS)
            assert mirrored_contents(copy) == {"a/x": "9"}
            eventually(lambda: mirror.lag.revisions == 0, WAIT_SECONDS)
    assert any(line["event"] == "recipe_failing" for line in logged)


# Combined faults


def changes_of(client: Client, first: int, last: int) -> list[list[tuple[str, bytes, bytes]]]:
    """Return the changes of each revision under ``a/``."""
    found = []
    with client.watch("a/", prefix=True, start_revision=first) as watch:
        while not found or watch.revision < last:
            batch = watch.next_batch(WAIT_SECONDS)
            assert batch is not None
            found.append([(each.type.value, each.key, each.value) for each in batch.events])
    return found


def test_the_copy_has_the_same_history(
    server_kind: str, api: str, connect: Any, set_timeout: Any
) -> None:
    """Members of both clusters are killed, and the mirror restarts, while keys change.

    Every revision of the source arrives once, whole and in order.
    """
    rng = random.Random(server_kind + api)
    other = "bundled" if server_kind == "etcd" else "etcd"
    with (
        LocalMember(QUICK, binary=BINARIES[server_kind]) as here,
        LocalMember(QUICK, binary=BINARIES[other]) as there,
        Client(here.endpoint, timeout=WAIT_SECONDS) as direct,
        Client(there.endpoint, timeout=WAIT_SECONDS) as copy,
    ):
        source, destination = (
            connect([here.endpoint], timeout=WAIT_SECONDS),
            connect([there.endpoint], timeout=WAIT_SECONDS),
        )
        with source.make_mirror(destination, prefix="a/") as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
            first = direct.put("a/first", "").revision
            mirror.sync(timeout=WAIT_SECONDS)
            copied = copy.get("a/first")
            assert copied is not None

        stop = threading.Event()

        def write() -> None:
            keys = [f"a/{number}" for number in range(8)]
            for number in count():
                if stop.wait(rng.random() * 0.01) and number >= 30:
                    return
                chosen = rng.sample(keys, rng.randint(1, 4))
                ops = [
                    put(key, str(rng.random())) if rng.random() < 0.7 else delete(key)
                    for key in chosen
                ]
                direct.txn().then(*ops, put("elsewhere")).commit(retry="exactly_once")

        writer = threading.Thread(target=write)
        writer.start()
        try:
            for victim in rng.sample([here, there, None], 3):
                with source.make_mirror(destination, prefix="a/") as mirror:
                    for client in (source, destination):
                        set_timeout(client, 1)
                    mirror.wait(rng.random() * 0.3)
                    if victim is not None:
                        victim.kill()
                        victim.start()
                    mirror.wait(rng.random() * 0.3)
                for client in (source, destination):
                    set_timeout(client, WAIT_SECONDS)
        finally:
            stop.set()
            writer.join()
        last = direct.put("a/last", "").revision
        with source.make_mirror(destination, prefix="a/") as mirror:
            mirror.sync(timeout=WAIT_SECONDS)
            end = copy.get("a/last")
            assert end is not None
        assert mirrored_contents(copy, "a/") == mirrored_contents(direct, "a/")
        expected = changes_of(direct, first, last)
        assert len(expected) > 10
        assert changes_of(copy, copied.mod_revision, end.mod_revision) == expected
