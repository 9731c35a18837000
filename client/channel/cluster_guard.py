"""The decision which cluster a client belongs to, and which connections may serve it. No I/O.

An address can come back as another cluster, after a wiped disk or when it is reused. Requests there
would succeed against the wrong data. Each new connection therefore reports its cluster ID first.

Rule 1: majority. An ID that a majority of the configured endpoints reports is *confirmed*. An
unreachable endpoint reports nothing, and endpoints that lead to one member count once.

Rule 2: minority. Without a majority, the most reported ID is *provisional*, and a tie admits none.
Its member list is read first. If that list cannot account for most endpoints, the cluster is
*suspect*. It then serves once the other endpoints have failed, or at once if it has half of the
votes, and only until another ID has as many reports. A *blank* cluster, with one member and no
history, never serves without a majority.

Rule 3: change. A majority overturns a provisional ID. It replaces a confirmed ID only if no
endpoint still reports that one.

Rule 4: pin. A configured ID never changes.

Rule 5: other servers. An endpoint without etcd's API is excluded once another has etcd. It serves
only if no other one is left to try, so that calls fail at once with its error.

A lone endpoint is always a majority, so it needs no check unless the ID is pinned. Its responses
reveal the ID.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum, auto
from math import inf
from typing import Final, NamedTuple, TypeAlias

from ...balancers.api import Identity
from ...protos.errors import Code
from ..errors import CallError, ConnectionLost, NotSent, WrongCluster
from ..runtime import events
from .checks.identity import MemberList
from .endpoint_view import ConnectivityState
from .history import History
from .subchannel import State, Subchannel

GRACE_SECONDS: Final = 0.5
"""The time that a decision waits for connecting endpoints, if they could change it."""

RECHECK_SECONDS: Final = 2.0
"""The time in which a connection must repeat its ID when another cluster first appears."""

NO_ID: Final = "does not report a cluster ID, but cluster_id is set"
NO_ETCD: Final = "does not serve etcd's API; it is another service, or a proxy without a route"


class Trust(Enum):
    """The evidence for the client's cluster ID. In the first two states, it has none."""

    UNDECIDED = auto()
    TIED = auto()
    SUSPECT = auto()
    PROVISIONAL = auto()
    CONFIRMED = auto()


class ListMembers(NamedTuple):
    """Task: read the member list, and pass it to :meth:`ClusterGuard.answered`."""

    subchannel: Subchannel
    cluster_id: int


class Recheck(NamedTuple):
    """Task: ask a connection for its ID again, and pass it to :meth:`ClusterGuard.answered`."""

    subchannel: Subchannel
    timeout_seconds: float


Task: TypeAlias = ListMembers | Recheck


class ClusterGuard:
    """The election of the client's cluster ID. Guarded by the channel's lock.

    Args:
        is_wanted: Whether the balancer asks for the check. A pinned ID is checked regardless.
        history: Gets the result. If it has an ID already, that is pinned.
        log: Collects an event to log after the lock is released.
    """

    def __init__(self, is_wanted: bool, history: History, log: Callable[..., None]) -> None:
        self._is_pinned = bool(history.cluster_id)
        self.is_enabled = is_wanted or self._is_pinned
        self._history = history
        self._log = log
        self.cluster_id = history.cluster_id
        """The ID that a connection must report: the history's, or 0 while a vote is open."""
        self.conflict = ""
        """Why no endpoint can serve until the configuration or the servers change, or empty."""
        self.elects_at = inf
        """When to decide without the endpoints that are still connecting."""
        self._trust = Trust.UNDECIDED
        self._was_confirmed = False
        """Whether the history's ID had a majority."""
        self._has_met_etcd = False
        self._overturned_id = 0
        self._lists: dict[int, MemberList | None] = {}
        """The member list of each candidate, or None while it is being read."""
        self._asked: set[Subchannel] = set()
        """The connections with a task in flight."""
        self._last_rival = 0
        """The last ID of another cluster that caused a recheck."""
        self._suspicion = ""
        """Why the only candidate may not serve yet, or empty."""
        self._block_reason = ""
        """Why every endpoint that responds is excluded, or empty. Others may still connect."""
        self._blocked_until = inf
        """When that ended. It still explains earlier calls."""

    def checks(self, endpoints: int) -> bool:
        """Return whether a new connection must report its cluster ID before it serves."""
        return self._is_pinned or (self.is_enabled and endpoints > 1)

    def answered(self, task: Task, result: MemberList | Identity | str) -> None:
        """Record the result of a task, which is the reason if it failed."""
        self._asked.discard(task.subchannel)
        match task, result:
            case ListMembers(_, cluster_id), MemberList() as members if cluster_id in self._lists:
                self._lists[cluster_id] = members

    def explain(self, error: CallError, now: float, *, is_read: bool = False) -> CallError:
        """Return WrongCluster if the check has blocked a call without effect. It needs no lock."""
        reason, until = self._block_reason, self._blocked_until
        was_blocked = reason and now - error.elapsed_seconds + GRACE_SECONDS < until
        if was_blocked and type(error) is NotSent:
            lead = "nothing was sent:" if until == inf else f"{error.text}; before that,"
        elif was_blocked and is_read and type(error) is ConnectionLost and until == inf:
            lead = f"{error.text}; after that,"
        else:
            return error
        return WrongCluster(
            f"{lead} {reason}",
            code=Code.FAILED_PRECONDITION,
            rpc=error.rpc,
            attempts=error.attempts,
            elapsed_seconds=error.elapsed_seconds,
            reasons=error.reasons,
        )

    def responded(self, cluster_id: int) -> None:
        """Record the cluster ID of a response. Having served a call, it cannot be outvoted."""
        if not self.cluster_id:
            self._follow(cluster_id, Trust.CONFIRMED)

    def accepts_from_retired(self, subchannel: Subchannel, cluster_id: int) -> bool:
        """Return whether a connection that was given up has responded from its verified cluster."""
        if cluster_id == self._overturned_id:
            return False
        identity = subchannel.info.identity
        return identity is None or identity.cluster_id in (0, cluster_id)

    def endpoints_replaced(self, subchannels: Iterable[Subchannel]) -> None:
        """Start over if the application has removed every endpoint of the current cluster."""
        remaining = {self._last_report(each) for each in subchannels}
        if not self._is_pinned and not (self.cluster_id and self.cluster_id in remaining):
            self.cluster_id, self._trust, self._has_met_etcd = 0, Trust.UNDECIDED, False

    def elect(
        self, subchannels: Sequence[Subchannel], now: float, reported: int, has_waited: bool
    ) -> list[Task]:
        """Count the reports, of which ``reported`` is new. Return the questions to ask."""
        if not self.is_enabled:
            return []
        reports = {each: found for each in subchannels if (found := self._report(each))}
        tasks: list[Task] = []
        if not self._is_pinned:
            tasks = self._elect(subchannels, reports, now, reported, has_waited)
        conflict, problem = "", self._suspicion
        if self._trust is Trust.TIED:
            conflict = "the endpoints belong to different clusters; remove some or set cluster_id"
        elif reports and self.cluster_id not in (0, *reports.values()):
            problem = f"no reachable endpoint belongs to cluster {self.cluster_id:x}"
            if len(reports) == len(subchannels):
                conflict = f"no endpoint belongs to cluster {self.cluster_id:x}"
        self._block_reason = conflict or problem or self._block_reason
        self._blocked_until = inf if conflict or problem else min(self._blocked_until, now)
        may_break_tie = any(each not in reports and _is_connecting(each) for each in subchannels)
        self.conflict = "" if may_break_tie else conflict
        tasks = [task for task in tasks if task.subchannel not in self._asked]
        self._asked.update(task.subchannel for task in tasks)
        return tasks

    def verdicts(self, subchannels: Sequence[Subchannel]) -> Iterator[tuple[Subchannel, str]]:
        """Yield the connections whose state must change.

        Each comes with the reason to exclude it, or an empty string to admit it. Learners are
        admitted last, so that no waiting call finds only a learner.
        """
        identified = [(each, each.identity) for each in subchannels if each.identity is not None]
        self._has_met_etcd |= any(identity.member_id for _, identity in identified)
        is_dialing = any(
            _is_connecting(each) and each.state not in (State.IDLE, State.EXCLUDED)
            for each in subchannels
        )
        for subchannel, (found, *_) in sorted(identified, key=lambda pair: pair[1].is_learner):
            problem, record = self._problem(found) if self.is_enabled else "", subchannel.record
            if problem == "" and subchannel.info.lacks_etcd:
                problem = NO_ETCD if self._has_met_etcd else None if is_dialing else ""
            if problem and problem != record.reason and found and self.cluster_id:
                self._log(events.wrong_cluster, subchannel.url, found, self.cluster_id)
            if problem and (problem != record.reason or record.backoff.due is None):
                yield subchannel, problem
            elif problem == "" and subchannel.state is not State.READY:
                yield subchannel, ""

    def _problem(self, found: int) -> str | None:
        """Return why an ID is excluded, an empty string if it is not, or None if undecided."""
        if not found:
            return NO_ID if self._is_pinned else ""
        if self.cluster_id:
            expected = f"belongs to cluster {found:x}, but the client uses {self.cluster_id:x}"
            return "" if found == self.cluster_id else expected
        return f"belongs to cluster {found:x}" if self._trust is Trust.TIED else None

    def _last_report(self, subchannel: Subchannel) -> int:
        """Return an endpoint's last ID. One that serves without a check has the client's."""
        is_unchecked = subchannel.is_connected and subchannel.identity is None
        return self.cluster_id if is_unchecked else subchannel.record.identity.cluster_id

    def _report(self, subchannel: Subchannel) -> int:
        is_current = subchannel.record.is_identified or subchannel.is_connected
        return self._last_report(subchannel) if is_current else 0

    def _elect(
        self,
        subchannels: Sequence[Subchannel],
        reports: dict[Subchannel, int],
        now: float,
        reported: int,
        has_waited: bool,
    ) -> list[Task]:
        """Apply rules 1 to 3."""
        votes, voters = _count(reports, len(subchannels))
        elects_at, self.elects_at, self._suspicion = self.elects_at, inf, ""
        if not votes:
            return []
        (best, count), *others = votes.most_common()
        is_majority, is_tie = 2 * count > voters, bool(others) and others[0][1] == count
        awaited = [each for each in subchannels if each not in reports and _is_connecting(each)]
        # The balancer dials a postponed endpoint only once the tie has excluded the others
        is_incomplete = any(not is_tie or e.state is not State.IDLE for e in awaited)
        if self._trust is Trust.CONFIRMED:
            if self.cluster_id in votes:
                ours = [each for each in reports if reports[each] == self.cluster_id]
                is_outvoted = is_majority and best != self.cluster_id
                return self._recheck(ours, reported, is_outvoted=is_outvoted)
            if is_majority and is_incomplete and not has_waited:
                self.elects_at = min(elects_at, now + GRACE_SECONDS)
            elif is_majority:
                self._follow(best, Trust.CONFIRMED)
        elif is_majority:
            self._follow(best, Trust.CONFIRMED)
        elif self._trust is Trust.SUSPECT and others and (is_tie or best != self.cluster_id):
            self.cluster_id, self._trust = 0, Trust.TIED
        elif self._trust is Trust.UNDECIDED:
            if self._is_blank(reported):
                del self._lists[reported]  # it has reconnected, perhaps after a restore
            if is_incomplete and not has_waited and best not in self._lists:
                self.elects_at = min(elects_at, now + GRACE_SECONDS)
                return []
            # A blank suspect must not tie with the first real member that connects
            tied = [each for each in votes if votes[each] == count]
            best, *rivals = [each for each in tied if not self._is_blank(each)] or tied
            if rivals:
                self._trust = Trust.TIED
            else:
                ours = [each for each in reports if reports[each] == best]
                rest = [each for each in subchannels if each not in ours]
                return self._vet(best, ours, rest, is_half=2 * count == voters)
        return []

    def _is_blank(self, cluster_id: int) -> bool:
        members = self._lists.get(cluster_id)
        return members is not None and members.is_blank

    def _vet(
        self, found: int, ours: list[Subchannel], rest: list[Subchannel], *, is_half: bool
    ) -> list[Task]:
        """Follow a cluster that has no majority, if its member list allows that."""
        members = self._lists.setdefault(found, None)
        if members is None:
            return [ListMembers(each, found) for each in ours if each.identity]
        is_pending = any(_is_connecting(each) and not each.record.is_identified for each in rest)
        if members.accounts_for([each.url for each in ours], [each.url for each in rest]):
            self._follow(found, Trust.PROVISIONAL)
        elif not members.is_blank and (is_half or not is_pending):
            self._follow(found, Trust.SUSPECT)
        else:
            url, _, address = ours[0].url.partition("#")
            if address:  # one of a name's addresses, which keeps the scheme and thereby TLS
                url = f"{url.partition('://')[0]}://{address}"
            self._suspicion = (
                f"the member list of cluster {found:x} does not account for the endpoints that have"
                " not responded, so it may be a wiped member; if it is the right cluster, use"
                f" {url} as the only endpoint, or set cluster_id={found:#x}"
            )
        return []

    def _recheck(self, ours: list[Subchannel], rival: int, *, is_outvoted: bool) -> list[Task]:
        """Verify the reports of the client's ID after a rival's. They may be from dead connections.

        A rival without a majority triggers this only once, and allows more time.
        """
        if rival in (0, self.cluster_id) or (rival == self._last_rival and not is_outvoted):
            return []
        self._last_rival = rival
        seconds = GRACE_SECONDS if is_outvoted else RECHECK_SECONDS
        return [Recheck(e, seconds + 2 * e.identity.seconds) for e in ours if e.identity]

    def _follow(self, cluster_id: int, trust: Trust) -> None:
        if (previous := self._history.cluster_id) != cluster_id:
            self._overturned_id = 0 if self._was_confirmed else previous
        self._history.follow(cluster_id, overturns=not self._was_confirmed)
        self.cluster_id = cluster_id
        self._trust, self._was_confirmed = trust, trust is Trust.CONFIRMED
        self._lists.clear()


def _count(reports: dict[Subchannel, int], endpoints: int) -> tuple[Counter[int], int]:
    """Return the votes for each ID, and the number of voters. A member has one vote."""
    members = {(found, e.record.identity.member_id or e.url): found for e, found in reports.items()}
    return Counter(members.values()), endpoints - len(reports) + len(members)


def _is_connecting(subchannel: Subchannel) -> bool:
    """Return whether an endpoint is likely to report an ID soon."""
    is_starting = subchannel.record.connectivity is ConnectivityState.CONNECTING
    return is_starting or subchannel.state in (State.IDLE, State.IDENTIFYING)
