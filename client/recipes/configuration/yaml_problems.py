"""What is wrong with a YAML file, in the words of those who write it.

The parser says what it did not expect, which is often a line below the mistake.
"""

from __future__ import annotations

import re
from typing import Final

from ruamel.yaml.error import MarkedYAMLError

_CAUSES: Final = {
    "but found another document": "another document begins here: make a file of each",
    "cannot start any token": "{}: a text that begins with it has to be in quotes",
    "undefined alias": "{}: a text that begins with '*' has to be in quotes",
}
"""What people most often mean by an error, by a part of the parser's text."""
_IN_QUOTES: Final = "a text with ': ' has to be in quotes"
_NO_SPACE: Final = "a space is missing after the ':'"
_WITHIN_A_VALUE: Final = (
    "this line is within a setting that has a value: indent it like that one, or remove the value"
)
_ANY: Final = f"{_IN_QUOTES}, or the line above has no ': ', or it has a value and is indented less"

_LINE_END: Final = re.compile(r"\r\n?|[\n\x85\u2028\u2029]")
_INDENTATION: Final = re.compile(r"(?:- +| )*")
_LACKS_SPACE: Final = re.compile(r"[^\W\d][\w.-]*:[^\s:/\\]")
_HAS_VALUE: Final = re.compile(r":\s+[^\s#]")


def explained(error: MarkedYAMLError, text: str) -> str:
    """Return what is wrong with the text, and in which line."""
    problem, line = str(error.problem), error.problem_mark.line
    lines = _LINE_END.split(text)
    if "could not find expected ':'" in problem and error.context_mark is not None:
        line = error.context_mark.line
        if _lacks_space(lines[line]):
            problem = _NO_SPACE
    elif "mapping values are not allowed" in problem:
        if _HAS_VALUE.search(lines[line][: error.problem_mark.column]):
            problem = f"{problem}: {_IN_QUOTES}"
        else:
            cause, line = _cause_above(lines, line)
            problem = cause or f"{problem}: {_ANY}"
    elif "found '<block mapping start>'" in problem:
        cause, line = _cause_above(lines, line)
        problem = cause or problem
    else:
        cause = next((text for part, text in _CAUSES.items() if part in problem), "{}")
        problem = cause.format(problem)
    return f"{problem} (at line {line + 1})"


def _cause_above(lines: list[str], line: int) -> tuple[str, int]:
    """Return why no name can stand there, if the line above shows it, and the wrong line."""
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
    """Whether a line is like ``pool:5``."""
    return _LACKS_SPACE.match(line, _indentation(line)) is not None


def _indentation(line: str) -> int:
    found = _INDENTATION.match(line)
    return found.end() if found else 0
