"""The open findings of the search."""


def attribute(record, violation):
    """Return the name of the finding that explains a violation, or None."""
