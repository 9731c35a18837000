"""The newest valid releases, and the commands that return all instances to valid settings."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile

from ....base.text.escaping import shell_word
from .cache_file import Releases
from .release import Layer, Pointer
from .values import DEFAULT_ENV


@dataclass(frozen=True, slots=True)
class Fallback:
    """The releases that running instances kept when they rejected the current ones."""

    releases: Releases
    rejected: Mapping[Layer, int]
    """The current release of each layer, or 0."""
    commands: Sequence[str]
    """The shell commands that make the settings valid. Empty if that has already happened."""

    def __str__(self) -> str:
        """Name the releases. The command comes last, so that it is easy to copy."""
        older = {layer: n for layer, (n, _) in self.releases.items() if n != self.rejected[layer]}
        named = older or {layer: n for layer, (n, _) in self.releases.items()}
        names = " with ".join(f"{number} of {layer}" for layer, number in named.items())
        fix = f"; to roll back, run: {' && '.join(self.commands)}" if self.commands else ""
        return f"the newest valid release is {names}{fix}"


def repair_commands(layer: Layer, pointer: Pointer, number: int, namespace: str) -> list[str]:
    """Return the shell commands that move an instance to a release of a layer.

    ``pointer`` has only the canaries that include the instance.
    """
    canaries = [canary.release for canary in reversed(pointer.trials)]
    if number != pointer.release and number not in canaries:
        return [_command("rollback", layer, number, namespace)]  # It also ends the canaries.
    overriding = takewhile(lambda each: each != number, canaries)
    return [_command("end-trial", layer, each, namespace) for each in overriding]


def _command(verb: str, layer: Layer, number: int, namespace: str) -> str:
    env = [] if layer.env == DEFAULT_ENV else ["--env", layer.env]
    target = [layer.app, str(number)]
    arguments = [*env, "--", *target] if layer.app.startswith("-") else [*target, *env]
    variable = f"ETCD_PINWHEEL_NAMESPACE={shell_word(namespace)} " if namespace else ""
    return f"{variable}pinwheel settings {verb} {' '.join(map(shell_word, arguments))}"
