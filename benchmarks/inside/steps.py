"""The steps of a call, found among the messages that were sent meanwhile."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from benchmarks.inside.capture import CLIENT, Message

ASKED, LEADER, VOTER = "asked", "leader", "voter"
"""Roles: the member that the client calls, the leader, the follower that completes the quorum."""
VALUE_BYTES: Final = 1000
"""The size of what is put, by which its messages are recognised."""


@dataclass(frozen=True, slots=True)
class Step:
    """A message, and what its receiver does until it sends the next one."""

    sender: str
    receiver: str
    then: str
    least_bytes: int = 0


@dataclass(frozen=True, slots=True)
class Path:
    """A kind of call, and its messages in order."""

    name: str
    at_leader: bool
    steps: Sequence[Step]


PUT, GET, SERIALIZABLE = "put", "get", "serializable get"
ANSWER: Final = Step(ASKED, CLIENT, "")


def _put(*before: Step, after: Sequence[Step] = (), leader_then: str) -> tuple[Step, ...]:
    """Return the steps of a put: it is saved by a quorum in between."""
    saved = Step(LEADER, VOTER, "persists", VALUE_BYTES)
    return (*before, saved, Step(VOTER, LEADER, leader_then), *after, ANSWER)


def _get(*before: Step, after: Sequence[Step] = (), leader_then: str) -> tuple[Step, ...]:
    """Return the steps of a linearizable get: a quorum confirms the leader in between."""
    confirmed = Step(LEADER, VOTER, "confirms")
    return (*before, confirmed, Step(VOTER, LEADER, leader_then), *after, ANSWER)


PATHS: Final = (
    Path(
        PUT,
        True,
        _put(
            Step(CLIENT, ASKED, "validates, proposes", VALUE_BYTES),
            leader_then="applies, responds",
        ),
    ),
    Path(
        PUT,
        False,
        _put(
            Step(CLIENT, ASKED, "validates", VALUE_BYTES),
            Step(ASKED, LEADER, "proposes", VALUE_BYTES),
            after=[Step(LEADER, ASKED, "applies, responds")],
            leader_then="commits",
        ),
    ),
    Path(
        GET,
        True,
        _get(Step(CLIENT, ASKED, "sends heartbeats"), leader_then="reads, responds"),
    ),
    Path(
        GET,
        False,
        _get(
            Step(CLIENT, ASKED, "sends ReadIndex"),
            Step(ASKED, LEADER, "sends heartbeats"),
            after=[Step(LEADER, ASKED, "reads, responds")],
            leader_then="returns the index",
        ),
    ),
    Path(SERIALIZABLE, False, (Step(CLIENT, ASKED, "reads, responds"), ANSWER)),
)


def times(
    path: Path, leader: str, asked: str, members: Sequence[str], messages: Sequence[Message]
) -> list[float] | None:
    """Return when each message of a call was sent; None if one is missing.

    ``messages``: all that were sent during the call. Of the followers, the one counts that has
    completed the quorum first.
    """
    ways = [
        _by_way_of({LEADER: leader, ASKED: asked, VOTER: voter, CLIENT: CLIENT}, path, messages)
        for voter in members
        if voter != leader
    ]
    return min((way for way in ways if way), key=lambda way: way[-2], default=None)


def _by_way_of(
    names: dict[str, str], path: Path, messages: Sequence[Message]
) -> list[float] | None:
    found: list[float] = []
    for step in path.steps:
        ends = names[step.sender], names[step.receiver]
        sent = [
            each.at
            for each in messages
            if (each.sender, each.receiver) == ends
            and each.size >= step.least_bytes
            and (not found or each.at > found[-1])
        ]
        if not sent:
            return None
        # The member may send the client something else before the answer
        found.append(sent[-1] if step is ANSWER else sent[0])
    return found
