"""The client's exceptions, grouped by what the caller can assume about the outcome::

    EtcdError
     +- InvalidArgument           invalid argument or usage; nothing was sent   (ValueError)
     |   +- ConfigError           invalid setting; names the field
     +- ClientClosed              the client was closed before or during the call
     |   +- ClientForked          the client belongs to the parent of this forked process
     |   +- WrongEventLoop        the AsyncClient belongs to another event loop
     +- DiscoveryFailed           member discovery failed; the endpoints are unchanged
     +- CallError                 a call failed: code, text, endpoint, attempts, elapsed_seconds
         +- NotSent               no member was reachable; nothing was sent   (ConnectionError)
         |   +- WrongCluster      the endpoints belong to other clusters, or disagree
         +- StaleRead             no reachable member has a revision that the client has seen
         +- OutcomeUnknown        the request was sent and may or may not have been applied
         |   +- TimedOut          no response before the deadline   (TimeoutError)
         |   +- ConnectionLost    the connection broke during the call   (ConnectionError)
         |   +- Unavailable       the member aborted: request timed out, leader changed, ...
         |   +- ReplyTooLarge     the response exceeds a size limit
         |   +- NoSpaceOutcomeUnknown  the store is full; the write may have been applied
         +- AnswerLost            the write was applied exactly once, but its response is lost
         +- NoSpace               the storage quota is exhausted; always raised as a subclass
         +- Refused               the server rejected the request; nothing changed
             +- Compacted         the requested revision has been compacted
             +- FutureRevision    the requested revision does not exist yet
             +- LeaseNotFound     the lease expired, was revoked, or was never granted
             +- LeaseExists       the requested lease ID is in use
             +- KeyNotFound       ignore_value or ignore_lease on a missing key
             +- RequestTooLarge   the request exceeds the server's size limit
             +- NoSpaceRefused    the store is full; the write was not applied
             +- TooManyRequests   the server is overloaded
             +- NoLeader          the member has no leader; nothing was proposed
             +- LearnerCannotServe  the member is a learner, and the RPC requires a voter
             +- MemberNotFound    no member has that ID
             +- PermissionDenied  the user lacks a permission; names the request's keys
             +- Unauthenticated   the token or password is missing, invalid or expired
             +- Corrupt           the member's store is corrupt
             +- NotEtcd           unimplemented RPC: the server is not etcd, or is too old
             +- WatchCanceled     the server canceled a watch for any other reason
     +- BulkWriteError            put_many or delete_many stopped; has each key's outcome
     +- NoInstances               a service has no registered instances   (LookupError)
     +- SettingsError             settings are missing or fail validation   (ValueError)
         +- SettingsConflict      the releases have changed since based_on
         +- CanaryEnded           the release is not a running canary
         +- CanaryRejected        the release to promote is invalid for an instance, or outdated
     +- MirrorConflict            a mirror would destroy data, or another mirror took over
     +- WaitTimedOut              waiting for a watch, lock or election timed out   (TimeoutError)
     +- StreamError               a watch, lease or snapshot ended abnormally
         +- HistoryLost           the cluster lost history that a watch has already seen
         +- WatchInterrupted      a watch was disconnected for too long   (ConnectionError)
         +- LeaseLost             the lease is gone or presumed gone; names the reason
         +- ClaimLost             a lock, leadership or candidacy is gone or presumed gone
         +- SnapshotCorrupt       a snapshot is truncated or was modified

After ``NotSent`` or ``Refused``, a write was not applied. After ``OutcomeUnknown``, it may have
been applied, or may still be applied later. After ``AnswerLost``, it was applied. Reads are always
safe to retry.

Transport exceptions are never raised directly. They are available as ``__cause__``.
"""

from collections.abc import Iterable, Mapping
from typing import Any, NoReturn
lazy import pickle
lazy from traceback import format_exception_only

from ..base.text.escaping import escape_line
from ..protos.errors import Code
lazy from .results import KeyValue


class EtcdError(Exception):
    """Base class of all exceptions that the client raises.

    Instances can be copied and pickled, for example to re-raise them in a parent process. The
    traceback is dropped, and a cause that cannot be pickled is replaced with its message.
    """

    def __reduce__(self) -> tuple[Any, ...]:
        state = {**self.__dict__, "args": self.args}
        link = "__context__" if self.__cause__ is None else "__cause__"
        hidden = link == "__context__" and self.__suppress_context__
        origin = _Origin(None if hidden else getattr(self, link))
        return _remade, (type(self), state, link, origin, self.__suppress_context__)


def _remade(
    kind: type[EtcdError], state: dict[str, Any], link: str, origin: _Origin, suppresses: bool
) -> EtcdError:
    """Rebuild an exception without calling its constructor, whose arguments are not stored."""
    error = kind.__new__(kind)
    for name, value in state.items():
        setattr(error, name, value)
    setattr(error, link, origin.error)
    error.__suppress_context__ = suppresses
    return error


class _Origin:
    """Pickle-safe wrapper for an exception's cause, which may come from any package.

    A cause that fails to pickle or unpickle becomes a plain ``Exception`` with its message. An
    unpickling error would kill the only thread that reads a ``multiprocessing.Pool``'s results.
    """

    def __init__(self, error: BaseException | None) -> None:
        self.error = error

    def __deepcopy__(self, memo: object) -> _Origin:
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        try:
            pickled = pickle.dumps(self.error)
            pickle.loads(pickled)
        except Exception:
            text = "".join(format_exception_only(self.error)).strip()
            pickled = pickle.dumps(Exception(text))
        return _arrived, (pickled,)


def _arrived(pickled: bytes) -> _Origin:
    return _Origin(pickle.loads(pickled))


class InvalidArgument(EtcdError, ValueError):
    """An argument is invalid, or an object was used incorrectly. Nothing was sent."""


def raise_as_misuse(error: Exception) -> NoReturn:
    """Convert an error from building a request, such as an integer overflow, to InvalidArgument."""
    if isinstance(error, EtcdError):
        raise error
    raise InvalidArgument(str(error)) from error


class ConfigError(InvalidArgument):
    """A client setting is invalid.

    Args:
        field: The name of the setting.
        problem: The reason the setting is invalid.
    """

    def __init__(self, field: str, problem: str) -> None:
        super().__init__(f"{field}: {problem}")
        self.field = field
        """The setting as written in a configuration file, such as ``endpoints[1].ca``."""
        self.problem = problem
        """The error message without the name of the setting."""


class DiscoveryFailed(EtcdError):
    """Discovery through the member list or DNS failed. The endpoints are unchanged."""


class ClientClosed(EtcdError):
    """The client is closed. The outcome of any in-flight call is unknown."""


class ClientForked(ClientClosed):
    """The client was used in a child process after it had been used in the parent.

    Connections do not survive a fork. Create the client in the child, or do not use it until after
    the fork.
    """


class WrongEventLoop(ClientClosed):
    """The AsyncClient is bound to a different event loop, the one that first used it."""


class NoInstances(EtcdError, LookupError):
    """A service has no registered instances."""


class SettingsError(EtcdError, ValueError):
    """Dynamic configuration is missing, unreadable, or invalid for the application's model."""


class SettingsConflict(SettingsError):
    """The releases have changed since the state that a change is based on. Nothing was written."""


class CanaryEnded(SettingsError):
    """The release is not a running canary. Nothing was written."""


class CanaryRejected(SettingsError):
    """A canary was not promoted: a selected instance rejected it, or it lacks a later change."""


class MirrorConflict(EtcdError):
    """A mirror to another cluster cannot start or continue without the caller's intervention.

    Either the mirror would overwrite or delete keys in the destination, the source has lost
    history, or another mirror has taken over.
    """


class BulkWriteError(EtcdError):
    """A ``put_many`` or ``delete_many`` call stopped early. ``__cause__`` is the first failure.

    Each valid item that was consumed from the input appears in exactly one of ``written``,
    ``not_written`` and ``unknown``, in input order. A repeated key appears once for each item.

    Args:
        reason: A description of the failure.
        written: The keys whose write was applied.
        not_written: The keys whose write was not applied.
        unknown: The keys whose write may have been applied.
        unfinished: The items of ``not_written`` and ``unknown``.
        exhausted: Whether the input was consumed to its end.
        unread: The items that were not consumed.
    """

    def __init__(
        self,
        reason: str,
        *,
        written: Iterable[bytes] = (),
        not_written: Iterable[bytes] = (),
        unknown: Iterable[bytes] = (),
        unfinished: Iterable[Any] = (),
        exhausted: bool = True,
        unread: Any = (),
    ) -> None:
        self.written = tuple(written)
        """The keys whose put or deletion was applied."""
        self.not_written = tuple(not_written)
        """The keys whose put or deletion was not applied, and never will be."""
        self.unknown = tuple(unknown)
        """The keys whose put or deletion may have been applied, or may still be applied later."""
        self.unfinished = tuple(unfinished)
        """The items of ``not_written`` and ``unknown`` in input order, to pass to another call:
        (key, value) pairs for ``put_many``, and keys for ``delete_many``."""
        self.exhausted = exhausted
        """Whether the input was consumed to its end, which a collection always is. If not, the
        remaining items were not written and are only in ``unread``."""
        self.unread = unread
        """The input's iterator or async iterator, at the first item that was not consumed. It is an
        empty tuple if ``exhausted`` is true. Otherwise, it is None in a pickled or copied error."""
        rest = "" if exhausted else ", and the rest of the input unread"
        super().__init__(
            f"bulk write stopped with {len(self.written)} written, {len(self.not_written)} not"
            f" written, {len(self.unknown)} unknown{rest}: {reason}"
        )

    def __reduce__(self) -> tuple[Any, ...]:
        remake, (kind, state, *origin) = super().__reduce__()
        # An empty iterable in place of the iterator would make a resumed write skip items silently
        return remake, (kind, state | {"unread": () if self.exhausted else None}, *origin)


def status_text(code: Code, text: str) -> str:
    """Return the message of a gRPC status. Proxies send some without one, but etcd never does."""
    if text.strip():
        return text
    if code is Code.UNIMPLEMENTED:
        return "status UNIMPLEMENTED without a message, as from a proxy that has no route to etcd"
    return f"status {code.name} without a message, probably from a proxy"


class CallError(EtcdError):
    """A call failed.

    Args:
        text: The error message.
        code: The gRPC status code.
        rpc: The RPC's method path. Empty if unknown.
        endpoint: The endpoint of the last attempt, or None if there was no attempt.
        attempts: The number of attempts.
        elapsed_seconds: The duration of the call in seconds.
        reasons: The reason each disconnected endpoint was unavailable, by URL.
        advice: A hint to append to the message. Empty for no hint.
    """

    advice: str = ""
    """A hint that supplements ``text``: a warning that a write may have been applied, a fix, or
    what the caller may have meant."""

    def __init__(
        self,
        text: str,
        *,
        code: Code,
        rpc: str = "",
        endpoint: str | None = None,
        attempts: int = 0,
        elapsed_seconds: float = 0.0,
        reasons: Mapping[str, str] | None = None,
        advice: str = "",
    ) -> None:
        self.text = status_text(code, text)
        """The server's error message, or the transport's if no server responded. Never empty."""
        super().__init__(self.text)
        self.code = code
        """The gRPC status code."""
        self.rpc = rpc
        """The RPC's method path, such as ``/etcdserverpb.KV/Put``."""
        self.endpoint = endpoint
        """The endpoint of the last attempt, or None if there was no attempt."""
        self.attempts = attempts
        """The number of attempts, including any that failed just before sending."""
        self.elapsed_seconds = elapsed_seconds
        """The time from the start of the call to this error, including waits and backoff."""
        self.reasons = dict(reasons or {})
        """The reason each disconnected endpoint was unavailable, if relevant to the failure."""
        if advice:
            self.advice = advice

    @property
    def explanation(self) -> str:
        """The error message, followed by the advice if there is any."""
        return f"{self.text}; {self.advice}" if self.advice else self.text

    def __str__(self) -> str:
        where = f" at {self.endpoint}" if self.endpoint else ""
        tries = "1 attempt" if self.attempts == 1 else f"{self.attempts} attempts"
        summary = f"{self.explanation} [{self.rpc}{where}, {tries}, {self.elapsed_seconds:.3f} s]"
        lines = [summary, *(f"  {url}: {reason}" for url, reason in self.reasons.items())]
        return "\n".join(map(escape_line, lines))  # a server's message ends up in tracebacks


class NotSent(CallError, ConnectionError):
    """The request was not sent, because no member was reachable or had a leader in time."""

    is_held: bool = False
    """Whether a member was connected, but the write was held because none confirmed a leader.

    :meta private:
    """
    lacks_token: bool = False
    """Whether the login failed or took too long. :meta private:"""


class WrongCluster(NotSent):
    """No endpoint may serve the request, because of the cluster IDs that the endpoints report.

    The reachable endpoints all differ from the expected ID, they are evenly split between clusters,
    or the only one that responds looks like a wiped member.
    """


class StaleRead(CallError):
    """The data would be older than the call allows.

    A serializable read raises it if the ``monotonic_reads`` option is ``"strict"``, and every
    reachable member is behind a revision that this client has seen. A snapshot raises it if a proxy
    has sent the request to a member that is behind.
    """


class OutcomeUnknown(CallError):
    """The request was sent and may or may not have been applied."""


class TimedOut(OutcomeUnknown, TimeoutError):
    """No response arrived before the deadline."""


class ConnectionLost(OutcomeUnknown, ConnectionError):
    """The connection broke during the call."""


class Unavailable(OutcomeUnknown):
    """The member accepted the request, then timed out, saw a leader change, or shut down."""


class ReplyTooLarge(OutcomeUnknown):
    """The response exceeds ``max_receive_bytes``, or the limit of a proxy or of gRPC.

    Read large ranges with ``pages``.
    """


class AnswerLost(CallError):
    """The write was applied exactly once, but its response cannot be recovered.

    Args:
        revision: The revision at which the write was applied.
        why: The reason the response cannot be recovered.
        rpc: The RPC's method path.
    """

    def __init__(self, revision: int, why: str, *, rpc: str) -> None:
        text = f"the write was applied at revision {revision}, but its response was lost: {why}"
        super().__init__(text, code=Code.UNKNOWN, rpc=rpc)
        self.revision = revision
        """The revision at which the write was applied."""


class NoSpace(CallError):
    """The storage quota is exhausted. To recover, compact, defragment, and disarm the alarm.

    Raised as ``NoSpaceRefused`` if the write is known not to have been applied, and as
    ``NoSpaceOutcomeUnknown`` otherwise.
    """


class NoSpaceOutcomeUnknown(NoSpace, OutcomeUnknown):
    """The store is full. The write was either rejected or applied just before the store filled up.

    etcd returns the same error in both cases. With ``retry="exactly_once"``, the client determines
    which one occurred.
    """


class Refused(CallError):
    """The server rejected the request. Nothing changed."""


class NoSpaceRefused(NoSpace, Refused):
    """The store is full, and the write was not applied."""


class Compacted(Refused):
    """The requested revision has been compacted."""

    compact_revision: int | None = None
    """The oldest available revision, if the server reports it, as it does for watches."""


class FutureRevision(Refused):
    """The requested revision does not exist yet on the member that served the request."""


class LeaseNotFound(Refused):
    """The lease has expired, was revoked, or was never granted."""


class LeaseExists(Refused):
    """A lease with the requested ID already exists."""


class KeyNotFound(Refused):
    """A put with ``ignore_value`` or ``ignore_lease`` targeted a key that does not exist."""


class RequestTooLarge(Refused):
    """The request exceeds the size limit of a proxy, or of the server (1.5 MiB by default)."""


class TooManyRequests(Refused):
    """The server is overloaded and did not propose the request."""


class NoLeader(Refused):
    """The member has no leader, or is transferring leadership, and did not propose the request."""


class LearnerCannotServe(Refused):
    """The member is a learner, which serves only serializable reads and Status."""


class MemberNotFound(Refused):
    """The cluster has no member with the given ID."""


class PermissionDenied(Refused):
    """The user lacks permission for the key or operation. The message names the request's keys."""

    needs: str = ""
    """The permissions that the request needs, such as ``read permission on the prefix 'a/'``.

    Keys include the namespace. etcd does not say which of these permissions the user lacks. It is
    empty if the request has no keys, or if a proxy denied it.
    """

    @property
    def explanation(self) -> str:
        """The error message, followed by the needed permissions and the advice."""
        needs = self.needs and f"the request needs {self.needs}"
        return "; ".join(filter(None, (self.text, needs, self.advice)))


class Unauthenticated(Refused):
    """The token or password is missing, invalid or expired."""

    _is_rotating = False
    """Whether the application supplies a password that has worked before, and may soon again."""


class Corrupt(Refused):
    """The member's store has diverged from the other members', so it has stopped serving."""


class NotEtcd(Refused):
    """The server does not implement the RPC. It is not etcd, or it is an older release."""


class WatchCanceled(Refused):
    """The server canceled a watch for a reason that has no more specific exception."""


class WaitTimedOut(EtcdError, TimeoutError):
    """Waiting for a watch event, a lock or an election exceeded the caller's timeout."""

    holder: KeyValue | None = None
    """The key of the lock's holder or the election's leader, with its value and lease, if known."""


class StreamError(EtcdError):
    """A watch, lease or snapshot ended abnormally."""


class HistoryLost(StreamError):
    """The cluster was wiped, restored or replaced, and lacks history that this watch has seen.

    Later events would not follow from the earlier ones. Read the current state and start a new
    watch.

    Args:
        known_revision: The latest cluster revision that the watch saw.
        revision: The current revision of the cluster that now responds.
        same_cluster: Whether the cluster ID is unchanged.
    """

    def __init__(self, *, known_revision: int, revision: int, same_cluster: bool) -> None:
        cluster = "the cluster" if same_cluster else "a different cluster"
        super().__init__(
            f"the watch saw revision {known_revision}, but {cluster} is at revision {revision}"
        )
        self.known_revision = known_revision
        """The latest cluster revision that the watch saw."""
        self.revision = revision
        """The current revision of the cluster that now responds."""
        self.same_cluster = same_cluster
        """Whether the cluster ID is unchanged."""


class WatchInterrupted(StreamError, ConnectionError):
    """No member served the watch for longer than its ``max_outage``.

    Args:
        text: The error message.
        next_revision: The revision from which to resume, or 0 if the watch was never created.
    """

    def __init__(self, text: str, *, next_revision: int) -> None:
        super().__init__(text)
        self.next_revision = next_revision
        """The ``start_revision`` that resumes the watch, or 0 if the watch was never created."""


class LeaseLost(StreamError):
    """The lease is gone, or is presumed gone because no keep-alive was acknowledged in time.

    Args:
        lease_id: The ID of the lease.
        reason: The value of a ``LossReason``.
    """

    def __init__(self, lease_id: int, reason: str) -> None:
        super().__init__(f"lease {lease_id:x} was lost: {reason}")
        self.lease_id = lease_id
        """The ID of the lease."""
        self.reason = reason
        """``expired``, ``unanswered``, ``denied``, ``revoked`` or ``closed``. See LossReason."""


class ClaimLost(StreamError):
    """A lock, leadership or candidacy is gone or presumed gone.

    Args:
        key: The claim's key.
        reason: The value of a ``LossReason``.
    """

    def __init__(self, key: bytes, reason: str) -> None:
        super().__init__(f"claim {key.decode(errors='replace')!r} was lost: {reason}")
        self.key = key
        """The key in the lock's or election's queue: ``<name>/<lease id in hex>``."""
        self.reason = reason
        """Any ``LeaseLost`` reason, ``deleted`` or ``resigned``. See LossReason."""


class _JobLost(ClaimLost, LeaseLost):
    """The loss of a job's claim on a live lease. Workers catch either class to drop the job."""

    def __init__(self, key: bytes, reason: str, lease_id: int = 0) -> None:
        StreamError.__init__(self, *ClaimLost(key, reason).args)
        self.key, self.lease_id, self.reason = key, lease_id, reason


class SnapshotCorrupt(StreamError):
    """A snapshot is truncated, or its digest does not match. No file is left behind."""
