"""Leases, watches, locks and elections: ``pinwheel`` compared with etcdctl."""

import re
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import LeaseGrantRequest
from tests.support.lockstep.command_line import RELEASE, Programs
from tests.support.lockstep.etcdctl import ETCDCTL, MASKS, Background
from tests.support.lockstep.pair import Pair
from tests.support.lockstep.remote import Remote
from tests.support.real_etcds import since


@pytest.fixture
def programs(etcds: Pair) -> Programs:
    return Programs(etcds)


@pytest.fixture
def leased(etcds: Pair) -> dict[Remote, str]:
    """Grant a lease on each server, and return the hexadecimal IDs."""
    granted = etcds.on_each(
        lambda side: side.call(rpcs.LEASE_LEASE_GRANT, LeaseGrantRequest(TTL=200)).reply.ID
    )
    return {side: f"{lease:x}" for side, lease in zip(etcds.sides, granted, strict=True)}


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("form", ["simple", "json", "fields"])
def test_lease(programs: Programs, leased: dict[Remote, str], form: str) -> None:
    programs("lease", "grant", "100", "-w", form)
    programs.each(lambda side: ("put", "b", "x", "--lease", leased[side]))
    programs("lease", "list", "-w", form)
    programs.each(lambda side: ("lease", "timetolive", leased[side], "-w", form))
    programs.each(lambda side: ("lease", "timetolive", leased[side], "--keys", "-w", form))
    programs.each(lambda side: ("lease", "keep-alive", "--once", leased[side], "-w", form))
    programs.each(lambda side: ("lease", "revoke", leased[side], "-w", form))
    programs.each(lambda side: ("lease", "timetolive", leased[side], "--keys", "-w", form))
    programs("get", "--prefix", "")


def test_lease_that_does_not_exist(programs: Programs) -> None:
    programs("lease", "keep-alive", "123abc")
    programs("lease", "keep-alive", "--once", "123abc", errors=True)
    programs("lease", "revoke", "123abc")
    programs("lease", "grant", "9000000001")
    for verb in ("grant", "revoke", "timetolive", "keep-alive"):
        programs("lease", verb)
        programs("lease", verb, "xyz")
        programs("lease", verb, "1", "2")


WRITES = "\nput fig 3\ndel apple\nput zebra 1\n\n\n"


@pytest.fixture
def written(programs: Programs) -> Programs:
    """One revision with three changes."""
    for key in ("apple", "fig"):
        programs("put", key, "2")
    programs("txn", stdin=WRITES)
    return programs


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    "flags", ["", "--prev-kv", "-w fields --prev-kv", "-w json --prev-kv", "-w json", "--hex"]
)
def test_watch(written: Programs, flags: str) -> None:
    """The failing command ends the watch after the server's first response."""
    start = f"--rev={written.pair.base_revision + 3}"
    written("watch", "--prefix", "", start, *flags.split(), "--", "false")
    written("watch", "apple", "g", start, *flags.split(), "--", "false")


def test_commands_of_a_watch_get_the_change(written: Programs, tmp_path: Path) -> None:
    start = f"--rev={written.pair.base_revision + 3}"
    seen = _environments(written, tmp_path, "watch", "--prefix", "f", start, exits_with=1)
    assert 'ETCD_WATCH_KEY="fig"\n' in seen


def test_watch_from_a_compacted_revision(written: Programs) -> None:
    written("watch", "apple", "--rev=1")


@pytest.mark.parametrize("words", ["", "--prefix a b", "a --", "a --rev=x", "a -w table --rev=1"])
def test_watch_with_invalid_arguments(programs: Programs, words: str) -> None:
    programs("watch", *words.split())


def test_lock_while_a_command_runs(programs: Programs, tmp_path: Path) -> None:
    programs("lock", "a-lock", "--", "sh", "-c", "exit 7")
    programs("lock", "a-lock", "--ttl=30", "true")
    programs("lock", "a-lock", "there-is-no-such-command")
    programs("get", "--prefix", "")
    seen = _environments(programs, tmp_path, "lock", "a-lock", exits_with=0)
    assert re.search("ETCD_LOCK_KEY=a-lock/ID", seen)


@pytest.mark.parametrize(
    "words", ["lock", "lock a sh -c x", "elect", "elect a", "elect -l a b", "elect a b c"]
)
def test_lock_and_elect_with_invalid_arguments(programs: Programs, words: str) -> None:
    programs(*words.split())


PINWHEEL = (sys.executable, "-m", "etcd_pinwheel.cli", "--output-version", RELEASE)


@pytest.fixture
def start_both(etcds: Pair) -> Iterator[Callable[..., tuple[Background, Background]]]:
    """Start a command with each program on a separate etcd."""
    with ExitStack() as started:

        def start(*words: str) -> tuple[Background, Background]:
            both = (
                Background(etcds.etcd, *words),
                Background(etcds.bundled, *words, program=PINWHEEL),
            )
            for each in both:
                started.callback(each.stop)
            return both

        yield start


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("words", "count"),
    [("lock a-lock", 2), ("elect an-election me -w fields", 12), ("watch a --rev=REV -w json", 1)],
)
def test_commands_run_until_ctrl_c(
    programs: Programs, start_both: Any, words: str, count: int
) -> None:
    programs("put", "a", "1")
    line = words.replace("REV", str(programs.pair.base_revision + 1))
    both = start_both(*line.split())
    theirs, bundled = (masked("\n".join(each.lines(count))) for each in both)
    assert theirs == bundled
    for each in both:
        each.interrupt()
    codes = [each.wait() for each in both]
    assert codes[0] == codes[1]
    programs("get", "--prefix", "")


@pytest.mark.slow
def test_leaders_and_progress(programs: Programs, start_both: Any) -> None:
    """Running commands print the changes that other clients make."""
    for leader in start_both("elect", "an-election", "me"):
        assert leader.lines(2)[1] == "me"
    theirs, bundled = (each.lines(2) for each in start_both("elect", "--listen", "an-election"))
    assert masked("\n".join(theirs)) == masked("\n".join(bundled))
    watches = start_both("watch", "--interactive", "-w", "json")
    for watch in watches:
        watch.send_line(f"watch a --rev={programs.pair.base_revision + 1}")
    programs("put", "a", "1")
    for watch in watches:
        assert watch.lines(1)
        watch.send_line("progress")
    theirs, bundled = (each.lines(3) for each in watches)
    assert theirs == bundled


@pytest.mark.slow
@since("3.7")
def test_mirrors_from_a_revision(programs: Programs, start_both: Any) -> None:
    """Each program mirrors its etcd into that of the other."""
    start = programs.pair.base_revision + 2
    for line in ("put a/1 old", "put a/2 old", "put a/1 new", "del a/2", "put a/3 new"):
        programs(*line.split())
    flags = ("--prefix=a/", "--dest-prefix=b/", f"--rev={start}", "--max-txn-ops=4")
    with ExitStack() as started:
        one, other = programs.pair.sides
        for source, destination, program in ((one, other, (ETCDCTL,)), (other, one, PINWHEEL)):
            words = ("make-mirror", *flags, destination.endpoint)
            started.callback(Background(source, *words, program=program).stop)
            last = Background(destination, "watch", "b/3", f"--rev={start}")
            started.callback(last.stop)
            assert last.lines(3) == ["PUT", "b/3", "new"]
        assert programs("get", "--prefix", "b/").split()[2:] == ["b/1", "new", "b/3", "new"]


def masked(text: str) -> str:
    """Mask the values that differ between the two etcds, such as IDs."""
    for pattern, word in MASKS:
        text = pattern.sub(word, text)
    return text


def _environments(programs: Programs, folder: Path, *words: str, exits_with: int) -> str:
    """Check that both programs give a child command the same variables, and return them."""
    script = f'env | grep "^ETCD_" | sort > "$0"; exit {exits_with}'

    def command(side: Remote) -> tuple[str, ...]:
        return (*words, "--", "sh", "-c", script, str(folder / side.name))

    programs.each(command)
    saved = [(folder / side.name).read_text() for side in programs.pair.sides]
    etcd, bundled = (re.sub(r"\b[0-9a-f]{16}\b", "ID", text) for text in saved)
    assert etcd == bundled
    return bundled
