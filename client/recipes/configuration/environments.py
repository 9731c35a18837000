"""Detection of an environment without a release, whose name is probably misspelled."""

from collections.abc import Sequence
from dataclasses import dataclass

from .release import Layer
from .values import DEFAULT_ENV


@dataclass(frozen=True, slots=True)
class MissingEnvironment:
    """An environment without a release, and the environments that may have been meant."""

    layer: Layer
    others: Sequence[str] = ()
    incomplete: str = ""
    """The reason why ``others`` may be incomplete, if any."""

    @property
    def may_be_misspelled(self) -> bool:
        """Whether the application has other environments, one of which may have been meant."""
        has_others = any(env != DEFAULT_ENV for env in self.others)
        return self.layer.env != DEFAULT_ENV and (has_others or bool(self.incomplete))

    @property
    def hint(self) -> str:
        """The part of a message that names the other environments."""
        names = ", ".join(map(repr, self.others)) or ("unknown" if self.incomplete else "none")
        caveat = f" ({self.incomplete})" if self.incomplete else ""
        return f"published environments: {names}{caveat}"

    def __str__(self) -> str:
        return f"{self.layer.app!r} has no active release in {self.layer.env!r}; {self.hint}"
