"""The interface between a screen and the API."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from ..client.aio.client import AsyncClient
from .fields import Fields
from .key_range import KeyRange
from .sentences import Sentence, say
from .view_context import ViewContext

View: TypeAlias = Mapping[str, Any]
"""A screen's data, serializable to JSON. ``title`` has one or two sentences, the state first.
``timeline`` is a :class:`.Timeline`. The screen's page module defines the other fields."""


class ActionRejected(Exception):
    """The rejection of an action, with a sentence that tells the user why."""

    def __init__(self, why: Sentence) -> None:
        super().__init__(why)
        self.why = why


@dataclass(frozen=True, slots=True)
class ActionResult:
    """The result of an action."""

    said: Sentence
    about: str
    """The action's target, for the audit log. It must not contain values."""
    undo: tuple[str, Mapping[str, Any]] | None = None
    """The name and the fields of the same screen's action that reverts this one, if any."""
    revision: int = 0
    """The revision that the action created."""
    rest: Mapping[str, Any] | None = None
    """The fields of the next request if the action is unfinished; ``said`` then reports progress.
    Splitting a long action keeps the page responsive and avoids proxy timeouts."""


@dataclass(frozen=True, slots=True)
class Writer:
    """The context of an action."""

    etcd: AsyncClient
    """The requesting user's client, with that user's permissions."""
    author: str | None
    """The author to record in a release, or None for the user of this process."""
    models: Mapping[str, type[Any]]
    word: str
    """The text that the user must type to confirm a destructive action. Empty for none."""
    context: ViewContext
    """The user's current sources, so that an action decides on the same data as the page."""

    def require_word(self, fields: Fields, sentence: str = "keys.word") -> None:
        """Raise ActionRejected with ``sentence`` unless the ``word`` field confirms the action."""
        if self.word and fields.text("word", "") != self.word:
            raise ActionRejected(say(sentence, self.word))


Action: TypeAlias = Callable[[Writer, Fields], Awaitable[ActionResult]]
Read: TypeAlias = Callable[[ViewContext, str], Awaitable[Any]]
Preview: TypeAlias = Callable[[ViewContext, Fields], Awaitable[Any]]


@dataclass(frozen=True, slots=True)
class Screen:
    """A screen's view, additional reads, previews and actions."""

    view: Callable[[ViewContext, str], Awaitable[View]]
    """The builder of the view for one item, such as a key, or for all if the name is empty."""
    reads: Mapping[str, Read] = field(default_factory=dict)
    """The handlers of additional GET requests, by their name in the URL."""
    previews: Mapping[str, Preview] = field(default_factory=dict)
    """The handlers that show what an action would do with the user's input, by their name in the
    URL. They get a read-only context."""
    actions: Mapping[str, Action] = field(default_factory=dict)
    """The handlers that write, by their name in the URL."""
    keys: KeyRange | None = None
    """The keys that the screen reads. A user who can read only part of them gets a warning."""
