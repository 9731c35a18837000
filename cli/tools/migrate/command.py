"""The ``migrate`` command line, and the loop that announces and executes each step."""

import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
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
from ..screen import clock
from .cluster import Cluster, Health, NotYet
from .plan import Statuses, plan_lines, removal_warnings, start_instructions, wrap
from .prompt import wait_for_enter
from .steps import (
    Action,
    Replacement,
    Step,
    check_plan,
    check_size,
    next_step,
    replacements,
)

_POLL_SECONDS: Final = 0.25
_QUIET_SECONDS: Final = 2.0
"""Waits shorter than this are not reported."""
_PERMANENT_ERRORS: Final = (
    errors.TOO_MANY_LEARNERS,
    errors.PEER_URLS_EXIST,
    errors.BAD_MEMBER_URLS,
)
_RESUME: Final = "To resume, run the same command with --endpoints set to a remaining member."


@click.command(cls=Verb, short_help="Replace members one at a time, with no downtime.")
@click.argument("old", nargs=-1, metavar="MEMBER...")
@click.option(
    "--to", multiple=True, metavar="NAME=URL,...", help="Names and peer URLs of the new members."
)
@click.option(
    "--dry-run", is_flag=True, help="Show the plan and check the cluster, but change nothing."
)
@click.option(
    "--wait",
    type=Duration(),
    default="30m",
    show_default=True,
    help="Timeout for each step, including the wait for you to start a member.",
)
@click.option(
    "--hashes/--no-hashes",
    default=True,
    help="Compare the members' data between steps.  [default: on]",
)
@click.option(
    "--peer-check/--no-peer-check",
    default=True,
    help="Check that each new member's peer URL accepts connections.  [default: on]",
)
@click.option(
    "--confirm/--no-confirm",
    default=None,
    help="Wait for Enter before each removal.  [default: on in a terminal]",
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
    confirm: bool | None,
) -> None:
    """Replace members one at a time, with no downtime.

    Use this command to move a cluster to other machines, or between etcd and the bundled server.

    For each member, the command adds a learner, waits for you to start it, promotes it and removes
    the old member. Removing a member cannot be undone. Every step requires all members to be
    healthy. If the command is interrupted, run it again to resume.

    \b
    Example:
      pinwheel migrate a b --to=d=http://10.0.0.4:2380,e=http://10.0.0.5:2380
    """
    if confirm is None:
        confirm = all(stream and stream.isatty() for stream in (sys.stdin, sys.stdout))
    if session.out.form != "simple":
        raise Failure(f"this command writes text, not {session.out.form}", BAD_FEATURE)
    plan = replacements(old, ",".join(to))
    with ExitStack() as closing, _as_root():
        cluster = Cluster(session, closing)
        check_plan(plan, cluster.members)
        if not confirm:  # otherwise the prompt shows the size, and the user decides
            check_size(plan, cluster.members)
        migration = Migration(
            session, cluster, plan, with_hashes=hashes, with_peer_check=peer_check, confirm=confirm
        )
        migration.show_plan()
        if dry_run:
            migration.check_only()
        else:
            migration.run(wait)


@contextmanager
def _as_root() -> Iterator[None]:
    """Add the fix to authentication and permission errors."""
    try:
        yield
    except CallError as error:
        if error.text not in (errors.USER_EMPTY.text, errors.PERMISSION_DENIED.text):
            raise
        raise Failure(f"{error.text}: {error.advice or 'pass --user=root'}") from None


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
        confirm: bool,
    ) -> None:
        self._out = session.out
        self._cluster = cluster
        self._plan = plan
        self._with_hashes = with_hashes
        self._with_peer_check = with_peer_check
        self._confirm = confirm
        self._handed_over: set[Replacement] = set()
        """The replacements whose new endpoint has been announced."""
        self._step: Step | None = None
        """The step that was announced last."""
        self._since = time.monotonic()
        """When the migration last made progress."""
        self._last_reason = ""

    def show_plan(self) -> None:
        """Print the remaining steps and the flags that must match."""
        statuses: Statuses = {}
        with suppress(NotYet):  # reported when the cluster is checked
            statuses = self._cluster.health().statuses
        self._out.line("\n".join(plan_lines(self._plan, self._cluster.members, statuses)))

    def check_only(self) -> None:
        """Check the cluster once, and change nothing."""
        try:
            self._check(self._cluster.health())
        except NotYet as reason:
            raise Failure(f"the cluster is not ready: {reason}") from None
        self._report("Dry run. Nothing was changed.")

    def run(self, timeout_seconds: float) -> None:
        """Execute the remaining steps. Raise ``Failure`` if a step exceeds ``timeout_seconds``."""
        try:
            while True:
                try:
                    if not self._advance():
                        break
                except NotYet as reason:
                    self._wait(str(reason), timeout_seconds)
        except KeyboardInterrupt:
            self._report(f"Interrupted. {_RESUME}")
            raise
        self._report("Done. The endpoints are now:")
        urls = (url for voter in self._cluster.voters for url in self._cluster.urls_of(voter))
        self._out.line(one_line(",".join(urls)))

    def _wait(self, reason: str, timeout_seconds: float) -> None:
        if any(error.text in reason for error in _PERMANENT_ERRORS):
            raise Failure(reason)
        waited_seconds = time.monotonic() - self._since
        if waited_seconds > timeout_seconds:
            raise Failure(f"timed out after {timeout_seconds:g} s: {reason}\n{_RESUME}")
        subject = "".join(each for each in reason if not each.isdigit())  # ignore changing counts
        if waited_seconds > _QUIET_SECONDS and subject != self._last_reason:
            self._last_reason = subject
            self._report(f"Waiting: {reason}.")
        time.sleep(_POLL_SECONDS)

    def _advance(self) -> bool:
        """Execute the next step, or return False if none is left. May raise ``NotYet``."""
        cluster = self._cluster
        cluster.refresh()
        check_plan(self._plan, cluster.members)
        health = cluster.health()
        step = next_step(self._plan, cluster.members, health.leader.ID)
        if step is None:
            self._check(health)
            return False
        if step.action in (Action.MOVE_LEADER, Action.REMOVE) and step.of not in self._handed_over:
            self._hand_over(step.of, health)
            return True  # check the cluster again, because the user may have taken a long time
        if step != self._step:
            if step.action in (Action.ADD, Action.MOVE_LEADER, Action.REMOVE):
                self._check(health)
            self._step, self._since, self._last_reason = step, time.monotonic(), ""
            self._announce(step, health)
        self._execute(step, health)
        return True

    def _hand_over(self, replacement: Replacement, health: Health) -> None:
        """Announce the new endpoint, which serves clients only now that its member is a voter."""
        members = self._cluster.members
        old, new = replacement.old_in(members), replacement.new_in(members)
        assert old is not None
        assert new is not None
        self._report(
            f"{new.name} is now a voter. Add its endpoint to your applications before {old.name} is"
            f" removed: {', '.join(self._cluster.urls_of(new))}"
        )
        for warning in removal_warnings(old, members, health.statuses):
            self._report(warning)
        if self._confirm:
            if (remaining := len(self._cluster.voters) - 1) % 2 == 0:
                self._report(f"Removing {old.name} leaves an even number of voters: {remaining}.")
            prompt = f"Press Enter to remove {old.name}, or Ctrl-C to stop."
            if not wait_for_enter(lambda: self._report(prompt)):
                raise Failure(f"the removal of {old.name} was not confirmed\n{_RESUME}")
        self._handed_over.add(replacement)
        self._since = time.monotonic()

    def _check(self, health: Health) -> None:
        health.check_no_downgrade()
        cluster = self._cluster
        same = ""
        if self._with_hashes:
            same = f", with the same data at revision {cluster.compare(health)}"
        names = ", ".join(each.name for each in cluster.voters)
        self._report(f"Healthy: {names}{same}; the leader is {health.leader.name}.")

    def _announce(self, step: Step, health: Health) -> None:
        old, new = step.of.old, step.of.name
        texts = {
            Action.ADD: f"Adding {new} as a learner.",
            Action.AWAIT_START: start_instructions(new, health.statuses),
            Action.PROMOTE: f"Promoting {new} once it has caught up.",
            Action.MOVE_LEADER: f"Moving leadership from {old} to {new}.",
            Action.REMOVE: f"Removing {old}. It will shut down; do not restart it.",
        }
        self._report(texts[step.action])
        members = self._cluster.members
        if step.action is Action.AWAIT_START and (added := step.of.new_in(members)):
            urls = ",".join(step.of.peer_urls)
            self._out.line(f"\n{start_settings(new, added.ID, urls, members)}\n")

    def _execute(self, step: Step, health: Health) -> None:
        cluster, leader = self._cluster, health.leader
        old, new = step.of.old_in(cluster.members), step.of.new_in(cluster.members)
        if new is None:
            added = pb.MemberAddRequest(peerURLs=step.of.peer_urls, isLearner=True)
            cluster.send(leader, rpcs.CLUSTER_MEMBER_ADD, added)
        elif step.action is Action.AWAIT_START:
            raise NotYet(f"{step.of.name} has not started")
        elif step.action is Action.PROMOTE:
            cluster.check_caught_up(new, health)
            if self._with_peer_check:
                cluster.check_peer_urls(new, health)
            cluster.send(leader, rpcs.CLUSTER_MEMBER_PROMOTE, pb.MemberPromoteRequest(ID=new.ID))
        elif step.action is Action.MOVE_LEADER:
            cluster.send(
                leader, rpcs.MAINTENANCE_MOVE_LEADER, pb.MoveLeaderRequest(targetID=new.ID)
            )
        elif old is not None:
            cluster.send(leader, rpcs.CLUSTER_MEMBER_REMOVE, pb.MemberRemoveRequest(ID=old.ID))

    def _report(self, text: str) -> None:
        self._out.line("\n".join(wrap(text, f"{clock()}  ")))
