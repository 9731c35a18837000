"""A griffe extension that gives each NamedTuple its constructor, as griffe does for dataclasses.

Without a constructor, the fields under ``Args:`` have no types and fail the strict build.
"""

from typing import Any

import griffe


class NamedTuples(griffe.Extension):
    """Adds an ``__init__`` method whose parameters are the tuple's fields."""

    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        """Add the constructor if the class is a NamedTuple."""
        if "NamedTuple" not in map(str, cls.bases):
            return
        kind = griffe.ParameterKind.positional_or_keyword
        fields = [
            griffe.Parameter(name, annotation=member.annotation, kind=kind, default=member.value)
            for name, member in cls.members.items()
            if isinstance(member, griffe.Attribute) and "property" not in member.labels
        ]
        parameters = griffe.Parameters(griffe.Parameter("self", kind=kind), *fields)
        cls.set_member("__init__", griffe.Function("__init__", parameters=parameters, parent=cls))
