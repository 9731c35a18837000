"""The first start of a member: it founds a cluster, joins one, or is refused."""

from collections.abc import Sequence
from contextlib import closing, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.cluster.membership import Cluster, ClusterMember
from etcd_pinwheel.server_stub.config import Settings
from etcd_pinwheel.server_stub.member import joining as module
from etcd_pinwheel.server_stub.member.boot import Booted, boot
from etcd_pinwheel.server_stub.member.joining import (
    FirstStart,
    JoinRefused,
    confirm_bootstrap,
    find_cluster,
    first_start,
)
from etcd_pinwheel.server_stub.peers.receiver import ClusterInfo, PeerUnreachable
from etcd_pinwheel.server_stub.storage.data_dir import DataDir
from etcd_pinwheel.server_stub.storage.wal import Wal

A, B, C = "http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"
THREE = (("a", (A,)), ("b", (B,)), ("c", (C,)))


def settings(name: str = "a", url: str = A, **fields: Any) -> Settings:
    fields.setdefault("initial_cluster", THREE)
    return Settings(name=name, initial_advertise_peer_urls=(url,), **fields)


class Others:
    """The responses, by peer URL."""

    def __init__(self, **answers: ClusterInfo) -> None:
        self.answers = {{"a": A, "b": B, "c": C}[name]: info for name, info in answers.items()}
        self.asked: list[str] = []

    async def __call__(self, urls: Sequence[str], seconds: float) -> ClusterInfo:
        assert seconds > 0
        self.asked += urls
        if urls[0] not in self.answers:
            raise PeerUnreachable(urls[0])
        return self.answers[urls[0]]


def info(cluster: Cluster, *started: str) -> ClusterInfo:
    """A member's description of its cluster; the named members have published their client URLs."""
    members = [
        replace(each, client_urls=("http://client:1",)) if each.name in started else each
        for each in cluster.members
    ]
    return ClusterInfo(cluster.id, tuple(members))


async def refusal(settings: Settings, others: Others) -> str:
    with pytest.raises(JoinRefused) as caught:
        await first_start(settings, others)
    return str(caught.value)


FOUNDED = Cluster.initial(settings())


# Founding


async def test_a_single_member_bootstraps_alone() -> None:
    """There is no other member to ask."""
    others = Others()
    start = await first_start(Settings(), others)
    assert start == FirstStart(
        0x8E9E05C52164694D, Cluster.initial(Settings()), is_bootstrapping=True
    )
    assert others.asked == []


async def test_every_initial_member_derives_the_same_cluster() -> None:
    starts = [
        await first_start(settings(name, urls[0]), Others(**{other: info(FOUNDED, other)}))
        for (name, urls), other in zip(THREE, "bca", strict=True)
    ]
    assert [start.cluster for start in starts] == [FOUNDED] * 3
    assert {start.own_id for start in starts} == {each.id for each in FOUNDED.members}


async def test_an_initial_member_queries_the_others() -> None:
    others = Others()
    await first_start(settings(), others)
    assert sorted(others.asked) == [B, C]


async def test_an_initial_member_that_ran_before_is_rejected() -> None:
    """It has lost its data; one member that knows it is enough to refuse it."""
    for others in (
        Others(b=info(FOUNDED, "a", "b")),
        Others(b=info(FOUNDED), c=info(FOUNDED, "a")),
    ):
        text = await refusal(settings(), others)
        own = FOUNDED.named("a")
        assert own is not None
        assert text.startswith(f"member {own.id:x} has already been bootstrapped")
        assert "--data-dir" in text


async def test_an_initial_member_that_was_removed_is_rejected() -> None:
    own = FOUNDED.named("a")
    assert own is not None
    text = await refusal(settings(), Others(c=info(FOUNDED.without_member(own.id))))
    assert "the member has been permanently removed from the cluster" in text


async def test_a_member_without_a_cluster_does_not_count() -> None:
    nobody = ClusterInfo(FOUNDED.id, ())
    assert (await first_start(settings(), Others(b=nobody))).is_bootstrapping
    assert "could not retrieve" in await refusal(joining(), Others(a=nobody))
    assert (await first_start(joining(), Others(a=nobody, b=info(GROWN)))).own_id == 77


OTHER = Cluster.initial(settings(initial_cluster_token="other"))


async def test_an_initial_member_among_members_of_another_cluster_starts() -> None:
    """They may still be running at the addresses of this member's cluster."""
    assert (
        await first_start(settings(), Others(b=info(OTHER, "b"), c=info(OTHER)))
    ).is_bootstrapping


async def test_an_initial_member_that_ran_in_a_smaller_cluster_is_rejected() -> None:
    """Its id is the same there, as it follows from its URLs: it has voted and acknowledged."""
    smaller = Cluster.initial(settings(initial_cluster=THREE[:2]))
    assert smaller.id != FOUNDED.id
    text = await refusal(settings(), Others(b=info(smaller, "a", "b")))
    assert "has already been bootstrapped" in text


@pytest.mark.parametrize(
    ("wrong", "text"),
    [
        (
            {"name": "d"},
            'couldn\'t find local name "d" in the initial cluster configuration'
            " (--name, --initial-cluster)",
        ),
        (
            {"url": "http://127.0.0.1:9"},
            "--initial-cluster has a=http://127.0.0.1:1 but missing from"
            " --initial-advertise-peer-urls=http://127.0.0.1:9",
        ),
        (
            {"initial_advertise_peer_urls": (A, "http://127.0.0.1:9")},
            "--initial-advertise-peer-urls has http://127.0.0.1:9 but missing from"
            " --initial-cluster=a=http://127.0.0.1:1",
        ),
        (
            {"initial_cluster": (("a", (A,)), ("b", (A,)))},
            "--initial-cluster a=http://127.0.0.1:1,b=http://127.0.0.1:1 has duplicate url",
        ),
    ],
)
async def test_flags_that_contradict_each_other(wrong: dict[str, Any], text: str) -> None:
    urls = wrong.pop("initial_advertise_peer_urls", None)
    told = settings(**wrong)
    if urls:
        told = replace(told, initial_advertise_peer_urls=urls)
    others = Others(b=info(FOUNDED))
    assert await refusal(told, others) == text
    assert others.asked == []


async def test_two_spellings_of_an_address_are_equal() -> None:
    told = settings(url="http://localhost:1", initial_cluster=(("a", ("http://127.0.0.1:1",)),))
    assert (await first_start(told, Others())).is_bootstrapping
    assert "missing" in await refusal(
        replace(told, name="a", initial_cluster=(("a", (B,)),)), Others()
    )


async def test_an_initial_member_is_confirmed_by_a_quorum() -> None:
    own = FOUNDED.named("a")
    assert own is not None
    asked: list[str] = []

    async def second_answers_late(urls: Sequence[str], seconds: float) -> ClusterInfo:
        asked.extend(urls)
        if urls[0] == B and asked.count(B) > 3:
            return info(FOUNDED, "b")
        raise PeerUnreachable(urls[0])

    await confirm_bootstrap(FOUNDED, own.id, second_answers_late)
    assert asked.count(B) == 4
    assert C in asked
    alone = Cluster.initial(Settings())
    await confirm_bootstrap(alone, alone.members[0].id, Others())


async def test_an_initial_member_waits_until_others_are_in_its_cluster(
    caplog: pytest.LogCaptureFixture,
) -> None:
    own = FOUNDED.named("a")
    assert own is not None
    asked: list[str] = []

    async def replaced_later(urls: Sequence[str], seconds: float) -> ClusterInfo:
        asked.extend(urls)
        return info(FOUNDED if urls[0] == B and asked.count(B) > 3 else OTHER, "b", "c")

    await confirm_bootstrap(FOUNDED, own.id, replaced_later)
    assert asked.count(B) == 4
    told = [record for record in caplog.records if "cluster ID mismatch" in record.message]
    assert len(told) == 2, "once for each of the other members"
    assert vars(told[0])["remote-peer-cluster-id"] == f"{OTHER.id:x}"
    assert "--initial-cluster-state=existing" in vars(told[0])["advice"]


async def test_an_initial_member_that_ran_before_is_not_confirmed() -> None:
    own = FOUNDED.named("a")
    assert own is not None
    with pytest.raises(JoinRefused, match="has already been bootstrapped"):
        await confirm_bootstrap(FOUNDED, own.id, Others(c=info(FOUNDED, "a", "c")))


# Joining


def joining(**fields: Any) -> Settings:
    return settings("c", C, initial_cluster_state="existing", **fields)


ADDED = ClusterMember(77, (C,), is_learner=True)
TWO = Cluster.initial(settings(initial_cluster=THREE[:2]))
GROWN = TWO.with_member(ADDED)


async def test_a_joining_member_takes_the_id_it_was_given() -> None:
    start = await first_start(joining(), Others(a=info(GROWN, "a", "b")))
    assert start == FirstStart(77, Cluster(GROWN.id, info(GROWN, "a", "b").members), False)


@pytest.mark.parametrize(
    ("etcd_version", "version", "text"),
    [
        ("3.4.23", "3.4.0", "the cluster has etcd 3.4.23, .* upgrade all of them to 3.5.0"),
        ("3.4.23", "", "the cluster has etcd 3.4.23"),
        ("3.5.21", "3.4.0", "the cluster has etcd 3.4.0"),
        ("3.10.0", "3.10.0", "the cluster's version is 3.10.0, and this server implements 3.7"),
        ("3.5.1", "3.5.0", None),
        ("3.8.0", "3.7.0", None),
        ("3.6.17", "3.0.0", None),
        ("", "3.4.0", None),
    ],
)
@pytest.mark.parametrize("is_bootstrapping", [False, True])
async def test_versions_are_checked_first(etcd_version, version, text, is_bootstrapping) -> None:
    own, cluster = (settings("c", C), FOUNDED) if is_bootstrapping else (joining(), GROWN)
    others = Others(a=replace(info(cluster), etcd_version=etcd_version, version=version))
    with pytest.raises(JoinRefused, match=text) if text else nullcontext():
        await first_start(own, others)


async def test_a_response_from_before_the_member_was_added_is_ignored() -> None:
    start = await first_start(joining(), Others(a=info(TWO), b=info(GROWN)))
    assert start.own_id == 77


async def test_joining_fails_without_a_reachable_member() -> None:
    assert (await refusal(joining(), Others())).startswith(
        "cannot fetch cluster info from peer urls: could not retrieve cluster information"
    )
    alone = joining(initial_cluster=(("c", (C,)),))
    assert "cannot fetch cluster info" in await refusal(alone, Others())


async def test_a_joining_member_that_was_not_added() -> None:
    text = await refusal(joining(), Others(a=info(TWO), b=info(TWO)))
    assert "member count is unequal" in text
    assert "names 3, the cluster has 2" in text
    assert A in text


async def test_a_joining_member_that_was_added_under_another_url() -> None:
    elsewhere = TWO.with_member(ClusterMember(77, ("http://127.0.0.1:9",)))
    text = await refusal(joining(), Others(a=info(elsewhere)))
    assert "no match for existing member 4d (http://127.0.0.1:9)" in text


async def test_a_joining_member_that_ran_before_is_rejected() -> None:
    ran = GROWN.with_member(replace(ADDED, name="c", client_urls=("http://client:1",)))
    text = await refusal(joining(), Others(a=info(ran)))
    assert text.startswith("member 4d has already been bootstrapped")


async def test_a_joining_member_needs_its_name_among_the_others() -> None:
    assert "couldn't find local name" in await refusal(replace(joining(), name="x"), Others())


async def test_members_are_matched_by_address_not_by_spelling() -> None:
    spelled = (("a", ("http://localhost:1",)), *THREE[1:])
    start = await first_start(joining(initial_cluster=spelled), Others(b=info(GROWN)))
    assert start.own_id == 77


async def test_a_cluster_is_found_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """A member that restarts before it has any entry retries until it gets a response."""
    monkeypatch.setattr(module, "ASK_AGAIN_SECONDS", 0.0)
    others = Others(a=info(Cluster.initial(settings(initial_cluster_token="x"))))

    async def answers_late(urls: Sequence[str], seconds: float) -> ClusterInfo:
        if len(others.asked) > 6:
            others.answers[B] = info(GROWN)
        return await others(urls, seconds)

    found = await find_cluster(joining(), GROWN.id, answers_late)
    assert found.member(77) == ADDED
    with pytest.raises(JoinRefused, match="pass --initial-cluster again"):
        await find_cluster(joining(initial_cluster=()), GROWN.id, Others())


def restarted(directory: DataDir, first: FirstStart | None = None) -> Booted:
    """Boot as a member does, and end before it takes part."""
    booted = boot(
        settings(data_dir=directory.path),
        directory,
        first,
        clock=lambda: 0.0,
        random=lambda _: 0,
        on_compaction=lambda _: None,
    )
    booted.backend.close()
    booted.wal.close()
    return booted


def test_an_initial_member_that_took_part_is_confirmed(tmp_path: Path) -> None:
    """Whatever a power cut leaves on the disk: the log counts, not the mark."""
    own = settings(data_dir=tmp_path)
    cluster = Cluster.initial(own)
    with closing(DataDir.open(tmp_path)) as directory:
        restarted(directory, FirstStart(cluster.members[0].id, cluster, is_bootstrapping=True))
        restarted(directory)
        assert directory.is_unconfirmed
        wal, contents = Wal.open(directory.wal_path)
        wal.save(raftpb.HardState(term=2, vote=1, commit=contents.hard_state.commit))
        wal.close()
        restarted(directory)
        assert not directory.is_unconfirmed
