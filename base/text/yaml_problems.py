"""Messages for YAML errors that omit the file's values, which may be passwords."""

from typing import Final

from ruamel.yaml.error import MarkedYAMLError

_REDACTED: Final = {
    "undefined alias": "found an undefined alias: a string that starts with '*' must be quoted",
    " tag ": "found an unknown tag: a string that starts with '!' must be quoted",
    "failed to ": "a value does not match its tag",
}
"""Replacements for the parser's messages that quote a value, keyed by a fragment of each."""


def describe_error(error: MarkedYAMLError) -> str:
    """Return the parser's message and position on one line, without its excerpt of the file."""
    problem = str(error.problem)
    if problem.startswith("found duplicate key"):
        problem = problem.partition(" with value ")[0]
    else:
        problem = next((text for part, text in _REDACTED.items() if part in problem), problem)
    mark, start = error.problem_mark, error.context_mark
    message = f"{problem} (at line {mark.line + 1}, column {mark.column + 1})"
    # A missing quote or colon is noticed only on a later line
    if start is not None and start.line != mark.line:
        message += f" {error.context} from line {start.line + 1}"
    return message
