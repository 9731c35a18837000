"""Membership changes by etcdctl, on clusters of etcd and of our server."""

import re
import subprocess
import time
from collections.abc import Callable, Iterator
from functools import partial

import pytest

from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from tests.support.lockstep.etcdctl import COMMAND_SECONDS, ENVIRONMENT, ETCDCTL, timeout_flags
from tests.support.lockstep.servers import ETCD
from tests.support.waiting import eventually

HEALTHY_SECONDS = 5.5
"""Members count a connection as healthy after this time."""
ANOTHER_ID_SECONDS = 1.1
"""An id depends on the time in seconds."""
NOWHERE, ELSEWHERE = "http://127.0.0.1:1", "http://127.0.0.1:2"
CODE = re.compile(r"rpc error: code = \w+ desc = [^\"\\]*")
LEARNER_CODE = "code = {} desc = etcdserver: rpc not supported for learner"
OLD_CODE, NEW_CODE = LEARNER_CODE.format("Unavailable"), LEARNER_CODE.format("FailedPrecondition")
"""Before and since 3.6: a known difference."""
ANY_ID = re.compile(r" *\b[0-9a-f]{8,16}\b")
"""IDs are random, and etcdctl omits their leading zeros."""
STEADY = "--election-timeout=3000"
"""Keeps a stalled leader from being replaced, which would lose the change in flight."""

Words = Callable[["Side"], list[str]]


class Side:
    """One of the two clusters, and etcdctl commands for it."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.cluster = cluster
        self.gone: list[AnyMember] = []

    def run(self, *words: str, at: int = 0) -> str:
        """Run etcdctl at a member; return its output and the code of a refusal."""
        command = [ETCDCTL, "--endpoints", self.cluster[at].endpoint, *timeout_flags(words), *words]
        ended = subprocess.run(
            command,
            capture_output=True,
            text=True,
            timeout=COMMAND_SECONDS,
            env=ENVIRONMENT,
            check=False,
        )
        errors = ended.stderr.replace(OLD_CODE, NEW_CODE)
        lines = [line for line in errors.splitlines() if not line.startswith('{"level"')]
        said = [f"exit {ended.returncode}", *ended.stdout.splitlines(), *lines]
        codes = set(CODE.findall(errors)) if ended.returncode else ()  # otherwise it was retried
        return "\n".join([*said, *sorted(codes)])

    def id_of(self, url: str) -> str:
        """Return the id of the member with this peer URL, in hex."""
        return self._rows()[url][0]

    def wait_for_health(self, *, healthy: bool, at: int = 0) -> None:
        """Wait until a member considers all its peers connected, or no longer does.

        The probe adds a peer URL that is taken, so it never changes the membership.
        """
        probe = ("member", "add", "probe", "--learner", f"--peer-urls={self.cluster[0].peer_url}")
        wanted = "already exists" if healthy else "unhealthy cluster"
        run = partial(self.run, *probe, at=at)
        eventually(lambda: wanted in run(), COMMAND_SECONDS, message=run, interval_seconds=0.2)

    def _rows(self) -> dict[str, list[str]]:
        """Return the rows of ``member list`` by peer URL."""
        rows = (line.split(", ") for line in self.run("member", "list").splitlines()[1:])
        return {row[3]: row for row in rows}

    def masked(self, said: str) -> str:
        """Return output with names instead of ids and URLs, sorted because ids differ."""
        for member in [*self.cluster, *self.gone]:
            for url, word in ((member.peer_url, "PEER"), (member.endpoint, "CLIENT")):
                said = said.replace(url, f"{word}-{member.name}")
        said = ANY_ID.sub("ID", said)
        said = re.sub(r'ETCD_INITIAL_CLUSTER="(.*)"', _sorted_members, said)
        return "\n".join(sorted(said.splitlines()))


def _sorted_members(found: re.Match[str]) -> str:
    return "CLUSTER " + " ".join(sorted(found[1].split(",")))


class Sides:
    """Both clusters, whose answers must be the same."""

    def __init__(self, etcd: LocalCluster, bundled: LocalCluster) -> None:
        self.etcd, self.bundled = Side(etcd), Side(bundled)

    def __call__(self, *words: str, at: int = 0) -> str:
        return self.each(lambda _side: list(words), at=at)

    def each(self, words: Words, *, at: int = 0) -> str:
        """Run etcdctl with arguments that depend on the cluster; return the common output."""
        asked = [(side, words(side)) for side in (self.etcd, self.bundled)]
        etcd, bundled = (side.masked(side.run(*words_of, at=at)) for side, words_of in asked)
        assert bundled == etcd, f"etcdctl {' '.join(asked[1][1])} at member {at}"
        return etcd

    def on_each(self, act: Callable[[Side], object]) -> None:
        for side in (self.etcd, self.bundled):
            act(side)

    def until_equal(self, *words: str, has: str) -> None:
        """Wait until both outputs have `has`, then compare them."""

        def outputs():
            return [side.masked(side.run(*words)) for side in (self.etcd, self.bundled)]

        eventually(
            lambda: all(has in output for output in outputs()),
            COMMAND_SECONDS,
            message=outputs,
            interval_seconds=0.1,
        )
        self(*words)


@pytest.fixture
def three() -> Iterator[Sides]:
    with (
        LocalCluster(STEADY, size=3, binary=ETCD) as etcd,
        LocalCluster(STEADY, size=3, processes=True) as bundled,
    ):
        yield Sides(etcd, bundled)


@pytest.fixture
def one() -> Iterator[Sides]:
    with (
        LocalCluster(size=1, binary=ETCD) as etcd,
        LocalCluster(size=1, processes=True) as bundled,
    ):
        yield Sides(etcd, bundled)


def own(position: int) -> Callable[[Side], str]:
    """Return a function for the id of a member, by its position."""
    return lambda side: side.id_of(side.cluster[position].peer_url)


@pytest.mark.slow
@pytest.mark.timeout(170)  # it starts eight servers and about a hundred commands
def test_three_members(three: Sides) -> None:
    """A learner joins and is promoted, a voter is removed; and all refusals on the way."""
    add = ("member", "add", "d", f"--peer-urls={NOWHERE}")
    time.sleep(HEALTHY_SECONDS)
    three.on_each(lambda side: side.wait_for_health(healthy=True))
    three.on_each(lambda side: side.wait_for_health(healthy=True, at=1))
    three.each(lambda side: ["member", "update", own(0)(side), "--peer-urls", peer(side, 1)])
    assert "code = NotFound" in three("member", "remove", "abc")
    assert "code = NotFound" in three("member", "promote", "abc")
    assert "code = NotFound" in three("member", "update", "abc", f"--peer-urls={NOWHERE}")
    three.each(lambda side: ["member", "promote", own(1)(side)])
    assert "to cluster" in three(*add, "--learner")
    three("member", "list")
    assert "too many learner" in three(
        "member", "add", "e", "--learner", f"--peer-urls={ELSEWHERE}"
    )
    time.sleep(ANOTHER_ID_SECONDS)
    assert "already exists" in three("member", "add", "e", "--learner", f"--peer-urls={NOWHERE}")
    for at in range(3):
        answer = three.each(lambda side: ["member", "promote", side.id_of(NOWHERE)], at=at)
        assert "in sync with leader" in answer
    assert "unstarted" in three("member", "list", at=2)
    three.each(lambda side: ["member", "remove", side.id_of(NOWHERE)])
    three.each(lambda side: ["member", "update", own(2)(side), "--peer-urls", peer(side, 2)])
    three.on_each(lambda side: side.cluster.add_learner())
    for words in (("get", "k"), ("put", "k", "v"), ("member", "list"), ("lease", "grant", "9")):
        assert "not supported for learner" in three(*words, at=3)
    three("get", "k", "--consistency=s", at=3)
    three.each(lambda side: ["member", "promote", own(3)(side)], at=1)
    three("member", "list", at=1)
    three.each(lambda side: ["member", "remove", own(0)(side)], at=1)
    three.on_each(forget_first)
    three.until_equal("member", "list", has="m4")
    assert three("put", "k", "v") == "OK\nexit 0"


def peer(side: Side, position: int) -> str:
    return side.cluster[position].peer_url


def forget_first(side: Side) -> None:
    """Wait until a removed member has stopped."""
    member = side.cluster.members.pop(0)
    assert member.wait() == 0
    side.gone.append(member)
    member.close()


@pytest.mark.slow
def test_members_with_unreachable_new_addresses_match_etcd(three: Sides) -> None:
    """All members keep responding, even if another member restarts in between."""
    for at, url in enumerate((NOWHERE, ELSEWHERE)):
        three.each(
            lambda side, at=at, url=url: ["member", "update", own(at)(side), "--peer-urls", url]
        )
    for round_ in ("at once", "after a restart"):
        for at in range(3):
            assert three("put", round_, str(at), at=at) == "OK\nexit 0"
        if round_ == "at once":
            three.on_each(lambda side: side.cluster[2].restart())


@pytest.mark.slow
def test_one_of_three_is_down(three: Sides) -> None:
    """Changes that would lose the quorum are refused; the failed member can be removed."""
    time.sleep(HEALTHY_SECONDS)
    three.on_each(lambda side: side.wait_for_health(healthy=True))
    three.on_each(lambda side: side.cluster[2].kill())
    three.on_each(lambda side: side.cluster.wait_for_leader(other_than=side.cluster[2]))
    three.on_each(lambda side: side.wait_for_health(healthy=False))
    add = ("member", "add", "d", f"--peer-urls={NOWHERE}")
    assert "unhealthy cluster" in three(*add)
    assert "unhealthy cluster" in three(*add, "--learner")
    assert "unhealthy cluster" in three.each(lambda side: ["member", "remove", own(1)(side)])
    assert "unhealthy cluster" in three.each(lambda side: ["member", "remove", own(0)(side)])
    assert "removed from" in three.each(lambda side: ["member", "remove", own(2)(side)])
    three("member", "list")
    assert "removed from" in three.each(lambda side: ["member", "remove", own(1)(side)])
    three("member", "list")


@pytest.mark.slow
def test_one_member(one: Sides) -> None:
    """It cannot be removed. A second member can be added at once, a third only after its start."""
    last = one.each(lambda side: ["member", "remove", own(0)(side)])
    assert "code = Unknown" in last, "a quirk of etcd's"
    assert "not enough started members" in last
    assert "in sync" not in one.each(lambda side: ["member", "promote", own(0)(side)])
    one("member", "add", "b", "--learner", f"--peer-urls={NOWHERE}")
    assert "in sync" in one.each(lambda side: ["member", "promote", side.id_of(NOWHERE)])
    one.each(lambda side: ["member", "remove", side.id_of(NOWHERE)])
    one.each(lambda side: ["member", "update", own(0)(side), f"--peer-urls={ELSEWHERE}"])
    one("member", "list")
    time.sleep(ANOTHER_ID_SECONDS)
    added = one("member", "add", "b", f"--peer-urls={NOWHERE}")
    assert "added to cluster" in added
    third = one("member", "add", "c", "--peer-urls=http://127.0.0.1:3")
    assert "not enough started members" in third
