"""What a screen is made of."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from ..client.aio.client import AsyncClient
from .fields import Fields
from .key_range import KeyRange
from .sentences import Sentence
from .view_context import ViewContext

View: TypeAlias = Mapping[str, Any]
"""What the page shows, as JSON has it. ``title`` has one or two sentences, the state first;
``timeline`` is a :class:`.Timeline`. The page's module of the same name knows the rest."""


class ActionRejected(Exception):
    """Something that was not done, and why, in a sentence for people."""

    def __init__(self, why: Sentence) -> None:
        super().__init__(why)
        self.why = why


@dataclass(frozen=True, slots=True)
class ActionResult:
    """What an action has done."""

    said: Sentence
    about: str
    """What it was done to, for the log: names, no values."""
    undo: tuple[str, Mapping[str, Any]] | None = None
    """The action of the same screen that takes it back, and its fields; None: there is none."""
    revision: int = 0
    """The revision that it has made."""
    rest: Mapping[str, Any] | None = None
    """The fields with which to go on, if this was only a part; ``said`` tells how far it is then.
    So the page stays alive, and no proxy gives up waiting. None: it is done."""


@dataclass(frozen=True, slots=True)
class Writer:
    """What an action may use."""

    etcd: AsyncClient
    """The client, and so the rights, of the one who asks for it."""
    author: str | None
    """Who publishes settings; None: this process's user."""
    models: Mapping[str, type[Any]]
    word: str
    """What has to be typed before something is deleted; empty: nothing."""
    context: ViewContext
    """What this person's pages know of the present, so that an action decides as they have."""


Action: TypeAlias = Callable[[Writer, Fields], Awaitable[ActionResult]]
Read: TypeAlias = Callable[[ViewContext, str], Awaitable[Any]]
Preview: TypeAlias = Callable[[ViewContext, Fields], Awaitable[Any]]


@dataclass(frozen=True, slots=True)
class Screen:
    """One screen: what it shows, and what can be done there."""

    view: Callable[[ViewContext, str], Awaitable[View]]
    """Given a look and a thing: a member, an application, a key; empty: all of them."""
    reads: Mapping[str, Read] = field(default_factory=dict)
    """What else the page asks for, by its name in the address."""
    previews: Mapping[str, Preview] = field(default_factory=dict)
    """What an action would do with something that people have typed, by its name in the address.
    It gets a look, and so cannot write."""
    actions: Mapping[str, Action] = field(default_factory=dict)
    """What can be done, by its name in the address."""
    keys: KeyRange | None = None
    """Where it looks for what it shows. Who may read only some of them is told so."""
