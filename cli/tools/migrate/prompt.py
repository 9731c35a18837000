"""The confirmation that precedes a removal."""

import sys
from collections.abc import Callable

from ....client.platforms import discard_typed_input


def wait_for_enter(show_prompt: Callable[[], None]) -> bool:
    """Show a prompt and wait for Enter. Return False at the end of the input.

    Keys that were pressed before the prompt, during a long wait for example, confirm nothing.
    """
    if sys.stdin and sys.stdin.isatty():
        discard_typed_input()
    show_prompt()
    return bool(sys.stdin and sys.stdin.readline())
