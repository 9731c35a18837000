"""Carries out a migration step by step, and says what it does next."""

from __future__ import annotations

import textwrap
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Final

import click

from ....client.errors import CallError
from ....protos import errors, rpcs
from ....protos import etcdserverpb as pb
from ...exits import BAD_FEATURE, Failure
from ...flags import Duration, Verb
from ...output.quoting import one_line
from ...session import Session, with_session
from ...verbs.member import start_settings
from ..screen import COLUMNS, clock
from .cluster import Cluster, Health, NotYet
from .steps import (
    EXAMPLE,
    Action,
    Replacement,
    Step,
    check_plan,
    check_size,
    next_step,
    replacements,
)

_LOOK_SECONDS: Final = 0.25
_QUIET_SECONDS: Final = 2.0
"""A shorter wait is not worth a line."""
_LASTING: Final = (errors.TOO_MANY_LEARNERS, errors.PEER_URLS_EXIST, errors.BAD_MEMBER_URLS)
_WITH_BUNDLED, _OF_BUNDLED = (3, 5), (3, 7)
"""The oldest release whose clusters the bundled server joins, and the one that it runs."""
_INDENT: Final = " " * 10


@click.command(
    cls=Verb,
    short_help="Replace members one by one, while the cluster runs.",
    epilog=f"For example: pinwheel migrate a b {EXAMPLE}",
)
@click.argument("old", nargs=-1, metavar="MEMBER...")
@click.option("--to", multiple=True, metavar="NAME=URL,...", help="The new members' peer URLs.")
@click.option("--dry-run", is_flag=True, help="Only check the cluster, and show the plan.")
@click.option(
    "--wait",
    type=Duration(),
    default="30m",
    show_default=True,
    help="How long a step may take, such as your start of a member.",
)
@click.option("--hashes/--no-hashes", default=True, help="Compare the members' data between steps.")
@click.option(
    "--peer-check/--no-peer-check", default=True, help="Connect to each new member's peer URL."
)
@with_session
def migrate(
    session: Session,
    old: tuple[str, ...],
    to: tuple[str, ...],
    dry_run: bool,
    wait: float,
    hashes: bool,
    peer_check: bool,
) -> None:
    """Replace members by new ones: etcds by bundled servers, or back, or on other machines.

    For each it adds a learner, waits until you have started that, promotes it, and removes the old
    member. Before each step all members must be healthy. It starts nothing itself. After a break,
    the same command goes on where it was.
    """
    if session.out.form != "simple":
        raise Failure(f"this command writes text, not {session.out.form}", BAD_FEATURE)
    plan = replacements(old, ",".join(to))
    with ExitStack() as closing, _as_root():
        cluster = Cluster(session, closing)
        check_plan(plan, cluster.members)
        check_size(plan, cluster.members)
        migration = Migration(
            session, cluster, plan, with_hashes=hashes, with_peer_check=peer_check
        )
        migration.show_plan()
        if dry_run:
            migration.check_only()
        else:
            migration.run(wait)


@contextmanager
def _as_root() -> Iterator[None]:
    """Say who may do this, to a caller who may not."""
    try:
        yield
    except CallError as error:
        if error.text not in (errors.USER_EMPTY.text, errors.PERMISSION_DENIED.text):
            raise
        raise Failure(f"{error.text}: give --user=root") from None


class Migration:
    """One run of the command."""

    def __init__(
        self,
        session: Session,
        cluster: Cluster,
        plan: Sequence[Replacement],
        *,
        with_hashes: bool,
        with_peer_check: bool,
    ) -> None:
        self._out = session.out
        self._cluster = cluster
        self._plan = plan
        self._with_hashes = with_hashes
        self._with_peer_check = with_peer_check
        self._step: Step | None = None
        """The one that was announced last."""
        self._since = time.monotonic()
        """When the migration last got further."""
        self._waits_for = ""

    def show_plan(self) -> None:
        """Say what is still to be done."""
        voters = self._cluster.voters
        for each in self._plan:
            if not each.old_in(voters):
                self._say(f"Nothing to do for {each.old}: it is no member, and {each.name} votes.")
            elif each.new_in(voters):
                self._say(f"Plan: remove {each.old}; {each.name} votes already.")
            else:
                self._say(f"Plan: replace {each.old} by {each.name} ({', '.join(each.peer_urls)}).")

    def check_only(self) -> None:
        """Check the cluster once, and change nothing."""
        try:
            self._check(self._cluster.health())
        except NotYet as reason:
            raise Failure(f"the cluster is not ready: {reason}") from None
        self._say("Nothing was changed.")

    def run(self, patience_seconds: float) -> None:
        """Take step after step. Raises ``Failure`` if one takes too long."""
        try:
            while True:
                try:
                    if not self._advance():
                        break
                except NotYet as reason:
                    self._wait(str(reason), patience_seconds)
        except KeyboardInterrupt:
            self._say("Stopped. The same command goes on from here.")
            raise
        self._say("Done. The endpoints are now:")
        urls = (url for voter in self._cluster.voters for url in voter.clientURLs)
        self._out.line(one_line(",".join(urls)))

    def _wait(self, reason: str, patience_seconds: float) -> None:
        if any(refusal.text in reason for refusal in _LASTING):
            raise Failure(reason)
        waited_seconds = time.monotonic() - self._since
        if waited_seconds > patience_seconds:
            raise Failure(
                f"gave up after {patience_seconds:g} s: {reason}\nThe same command goes on."
            )
        subject = "".join(each for each in reason if not each.isdigit())  # one line for a count
        if waited_seconds > _QUIET_SECONDS and subject != self._waits_for:
            self._waits_for = subject
            self._say(f"Waiting: {reason}.")
        time.sleep(_LOOK_SECONDS)

    def _advance(self) -> bool:
        """Take the next step; return False if there is none. Raises ``NotYet``."""
        cluster = self._cluster
        cluster.refresh()
        check_plan(self._plan, cluster.members)
        health = cluster.health()
        step = next_step(self._plan, cluster.members, health.leader.ID)
        if step is None:
            self._check(health)
            return False
        if step != self._step:
            if step.action in (Action.ADD, Action.MOVE_LEADER, Action.REMOVE):
                self._check(health)
            self._step, self._since, self._waits_for = step, time.monotonic(), ""
            self._announce(step, health)
        self._take(step, health)
        return True

    def _check(self, health: Health) -> None:
        cluster = self._cluster
        same = ""
        if self._with_hashes:
            same = f", with the same data at revision {cluster.compare(health)}"
        names = ", ".join(each.name for each in cluster.voters)
        self._say(f"Healthy: {names}{same}; {health.leader.name} leads.")

    def _announce(self, step: Step, health: Health) -> None:
        old, new = step.of.old, step.of.name
        texts = {
            Action.ADD: f"Next: add {new} as a learner.",
            Action.AWAIT_START: _how_to_start(new, health.release),
            Action.PROMOTE: f"Next: promote {new}, once it has caught up.",
            Action.MOVE_LEADER: f"Next: let {new} lead instead of {old}.",
            Action.REMOVE: f"Next: remove {old}. It stops by itself; do not start it again.",
        }
        self._say(texts[step.action])
        members = self._cluster.members
        if step.action is Action.AWAIT_START and (added := step.of.new_in(members)):
            urls = ",".join(step.of.peer_urls)
            self._out.text(f"\n{start_settings(new, added.ID, urls, members)}\n")

    def _take(self, step: Step, health: Health) -> None:
        cluster, leader = self._cluster, health.leader
        old, new = step.of.old_in(cluster.members), step.of.new_in(cluster.members)
        if new is None:
            added = pb.MemberAddRequest(peerURLs=step.of.peer_urls, isLearner=True)
            cluster.ask(leader, rpcs.CLUSTER_MEMBER_ADD, added)
        elif step.action is Action.AWAIT_START:
            raise NotYet(f"{step.of.name} has not started")
        elif step.action is Action.PROMOTE:
            cluster.check_caught_up(new, health)
            if self._with_peer_check:
                cluster.check_peer_urls(new, health)
            cluster.ask(leader, rpcs.CLUSTER_MEMBER_PROMOTE, pb.MemberPromoteRequest(ID=new.ID))
        elif step.action is Action.MOVE_LEADER:
            cluster.ask(leader, rpcs.MAINTENANCE_MOVE_LEADER, pb.MoveLeaderRequest(targetID=new.ID))
        elif old is not None:
            cluster.ask(leader, rpcs.CLUSTER_MEMBER_REMOVE, pb.MemberRemoveRequest(ID=old.ID))

    def _say(self, text: str) -> None:
        lines = textwrap.wrap(
            one_line(text), COLUMNS - len(_INDENT), break_long_words=False, break_on_hyphens=False
        )
        self._out.line(f"{clock()}  " + f"\n{_INDENT}".join(lines))


def _how_to_start(name: str, release: tuple[int, ...]) -> str:
    etcd = "etcd {}.{}".format(*release)
    program = f"{etcd} or as the bundled server" if release >= _WITH_BUNDLED else etcd
    text = f"Next: give your programs the endpoint of {name}. Then start it as {program}"
    if _WITH_BUNDLED <= release < _OF_BUNDLED:
        text += f" (once no {etcd} is left, the cluster is one of 3.7, which it cannot join)"
    return f"{text}, with an empty directory, its own client URLs and these settings:"
