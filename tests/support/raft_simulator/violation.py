"""Broken rules."""


class Violation(AssertionError):
    """A broken invariant; ``rule`` is its short name."""

    def __init__(self, rule: str, detail: str) -> None:
        super().__init__(f"{rule}: {detail}")
        self.rule = rule


def require(holds: object, rule: str, detail: str) -> None:
    """Raise :class:`Violation` unless `holds` is true."""
    if not holds:
        raise Violation(rule, detail)
