"""The expected messages of each request path, and their matching against captured packets."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from benchmarks.operations.request_paths.capture import CLIENT, Message

CONTACTED, LEADER, VOTER = "asked", "leader", "voter"
"""The member that the client contacts, the leader, and the follower that completes the quorum."""
VALUE_BYTES: Final = 1000
"""The size of a put's value, which identifies the messages that carry it."""


@dataclass(frozen=True, slots=True)
class Step:
    """A message, and the label for its receiver's work until the next message."""

    sender: str
    receiver: str
    then: str
    min_bytes: int = 0


@dataclass(frozen=True, slots=True)
class Path:
    """A kind of request and its messages, in order."""

    name: str
    at_leader: bool
    steps: Sequence[Step]


PUT, GET, SERIALIZABLE = "put", "get", "serializable get"
RESPONSE: Final = Step(CONTACTED, CLIENT, "")


def _put(*before: Step, after: Sequence[Step] = (), leader_then: str) -> tuple[Step, ...]:
    """Return the steps of a put, in which a quorum persists the entry."""
    saved = Step(LEADER, VOTER, "persists", VALUE_BYTES)
    return (*before, saved, Step(VOTER, LEADER, leader_then), *after, RESPONSE)


def _get(*before: Step, after: Sequence[Step] = (), leader_then: str) -> tuple[Step, ...]:
    """Return the steps of a linearizable get, in which a quorum confirms the leader."""
    confirmed = Step(LEADER, VOTER, "confirms")
    return (*before, confirmed, Step(VOTER, LEADER, leader_then), *after, RESPONSE)


PATHS: Final = (
    Path(
        PUT,
        True,
        _put(
            Step(CLIENT, CONTACTED, "validates, proposes", VALUE_BYTES),
            leader_then="applies, responds",
        ),
    ),
    Path(
        PUT,
        False,
        _put(
            Step(CLIENT, CONTACTED, "validates", VALUE_BYTES),
            Step(CONTACTED, LEADER, "proposes", VALUE_BYTES),
            after=[Step(LEADER, CONTACTED, "applies, responds")],
            leader_then="commits",
        ),
    ),
    Path(
        GET,
        True,
        _get(Step(CLIENT, CONTACTED, "sends heartbeats"), leader_then="reads, responds"),
    ),
    Path(
        GET,
        False,
        _get(
            Step(CLIENT, CONTACTED, "sends ReadIndex"),
            Step(CONTACTED, LEADER, "sends heartbeats"),
            after=[Step(LEADER, CONTACTED, "reads, responds")],
            leader_then="returns the index",
        ),
    ),
    Path(SERIALIZABLE, False, (Step(CLIENT, CONTACTED, "reads, responds"), RESPONSE)),
)


def times(
    path: Path, leader: str, contacted: str, members: Sequence[str], messages: Sequence[Message]
) -> list[float] | None:
    """Return the send time of each message of a request, or None if one is missing.

    ``messages`` has all packets that were captured during the request. The follower that completed
    the quorum first takes the voter's role.
    """
    matches = [
        _match_steps(
            {LEADER: leader, CONTACTED: contacted, VOTER: voter, CLIENT: CLIENT}, path, messages
        )
        for voter in members
        if voter != leader
    ]
    return min((match for match in matches if match), key=lambda match: match[-2], default=None)


def _match_steps(
    names: dict[str, str], path: Path, messages: Sequence[Message]
) -> list[float] | None:
    found: list[float] = []
    for step in path.steps:
        ends = names[step.sender], names[step.receiver]
        sent = [
            each.at
            for each in messages
            if (each.sender, each.receiver) == ends
            and each.size >= step.min_bytes
            and (not found or each.at > found[-1])
        ]
        if not sent:
            return None
        # The member may send the client other frames before the response.
        found.append(sent[-1] if step is RESPONSE else sent[0])
    return found
