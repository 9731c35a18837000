"""Text that would control a terminal or forge a line, and the check that it cannot."""

import random

CONTROLS = "\x1b]0;title\x07\r\x7f\x9b\u202e\u2028"
UNTRUSTED = f"x{CONTROLS}\nFORGED"
ESCAPED = r"x\x1b]0;title\x07\x0d\x7f\u009b\u202e\u2028\nFORGED"

_PIECES = [*CONTROLS, *"\n\t \"'`$\\!%;&|<>(){}*?#~=-ab7é日𝄞", "\udcff", "$(touch ran)", "\\n"]


def assert_safe(output):
    """Assert that every line is printable, and that ``UNTRUSTED`` starts none of them."""
    lines = output.split("\n")
    assert [line for line in lines if not line.lstrip("\t").isprintable()] == []
    assert [line for line in lines if line.startswith("FORGED")] == []


def random_texts(seed, count):
    """Return short strings of control characters, shell syntax and ordinary text."""
    print(f"seed {seed}")
    chance = random.Random(seed)
    return ["".join(chance.choices(_PIECES, k=chance.randrange(6))) for _ in range(count)]
