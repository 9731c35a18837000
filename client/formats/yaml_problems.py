"""Translation of YAML parser errors into likely causes.

The parser reports the unexpected token, which is often one line below the actual mistake.
"""

import re
from typing import Final

from ruamel.yaml.error import MarkedYAMLError

_CAUSES: Final = {
    "cannot start any token": "{}: a string that starts with this character must be quoted",
    # These omit the parser's message, which quotes the string. It may be a password.
    "undefined alias": "found an undefined alias: a string that starts with '*' must be quoted",
    " tag ": "found an unknown tag: a string that starts with '!' must be quoted",
    "failed to ": "a value does not match its tag",
}
"""The most common cause of each error, keyed by a fragment of the parser's message."""
_IN_QUOTES: Final = "a string that contains ': ' must be quoted"
_NO_SPACE: Final = "a space is missing after the ':'"
_WITHIN_A_VALUE: Final = (
    "this line is nested under a setting that already has a value: dedent it, or remove the value"
)
_POSSIBLE_CAUSES: Final = (
    f"{_IN_QUOTES}, or the line above has no ': ', or it has a value and is indented less"
)

_LINE_END: Final = re.compile(r"\r\n?|[\n\x85\u2028\u2029]")
_INDENTATION: Final = re.compile(r"(?:- +| )*")
_LACKS_SPACE: Final = re.compile(r"[^\W\d][\w.-]*:[^\s:/\\]")
_HAS_VALUE: Final = re.compile(r":\s+[^\s#]")


def explain_error(error: MarkedYAMLError, text: str) -> str:
    """Return an error message with the likely cause and its line number."""
    problem, line = str(error.problem), error.problem_mark.line
    lines = _LINE_END.split(text)
    if problem.startswith("found duplicate key"):
        problem = problem.partition(" with value ")[0]  # The values may be secrets.
    elif "could not find expected ':'" in problem and error.context_mark is not None:
        line = error.context_mark.line
        if _lacks_space(lines[line]):
            problem = _NO_SPACE
    elif "mapping values are not allowed" in problem:
        if _HAS_VALUE.search(lines[line][: error.problem_mark.column]):
            problem = f"{problem}: {_IN_QUOTES}"
        else:
            cause, line = _cause_above(lines, line)
            problem = cause or f"{problem}: {_POSSIBLE_CAUSES}"
    elif "found '<block mapping start>'" in problem:
        cause, line = _cause_above(lines, line)
        problem = cause or problem
    else:
        cause = next((text for part, text in _CAUSES.items() if part in problem), "{}")
        problem = cause.format(problem)
    return f"{problem} (at line {line + 1})"


def _cause_above(lines: list[str], line: int) -> tuple[str, int]:
    """Return the cause of an unexpected key, if the line above reveals it, and the faulty line."""
    for above in range(line - 1, -1, -1):
        if lines[above].strip() and not lines[above].lstrip().startswith("#"):
            deeper = _indentation(lines[line]) - _indentation(lines[above])
            if deeper > 0 and _HAS_VALUE.search(lines[above]):
                return _WITHIN_A_VALUE, line
            if deeper == 0 and _lacks_space(lines[above]):
                return _NO_SPACE, above
            break
    return "", line


def _lacks_space(line: str) -> bool:
    """Return whether a line lacks the space after its colon, as in ``pool:5``."""
    return _LACKS_SPACE.match(line, _indentation(line)) is not None


def _indentation(line: str) -> int:
    found = _INDENTATION.match(line)
    return found.end() if found else 0
