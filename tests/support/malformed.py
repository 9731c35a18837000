"""Malformed input for parser tests: Hypothesis mutation strategies, and extreme JSON values.

Random text rarely gets past a parser's first check, so the strategies damage valid samples.
Extreme values come from :func:`each_extreme` instead, because Hypothesis raises the recursion
limit while it runs.
"""

import json

from hypothesis import strategies as st

DEPTHS = (400, 900, 100_000)
"""Too deep for recursive Python code, barely parsable by ``json``, and too deep for ``json``."""

EXTREME_JSON = {
    **{f"arrays-{depth}": b"[" * depth + b"]" * depth for depth in DEPTHS},
    **{f"objects-{depth}": b'{"a":' * depth + b"1" + b"}" * depth for depth in DEPTHS},
    "over-64-bits": b"9" * 20,
    "over-a-float": b"9" * 400,
    "over-int-limit": b"9" * 5000,
    "digits-as-text": b'"%b"' % (b"9" * 5000),
    "negative": b"-1",
    "large-float": b"1e308",
    "large-negative-float": b"-1e308",
    "1e999": b"1e999",
    "nan": b"NaN",
    "nan-as-text": b'"nan"',
    "infinity": b"Infinity",
    "negative-infinity": b"-Infinity",
    "surrogate": b'"\\ud800"',
    "not-utf-8": b'"\xff"',
    "nul": b'"\\u0000"',
    "null": b"null",
    "true": b"true",
    "empty-text": b'""',
    "empty-array": b"[]",
    "empty-object": b"{}",
}
"""Values in JSON syntax that parsers tend to mishandle."""

_HOLE = "a placeholder that no document contains"
_ODD_TEXT = (
    *"\0\t\r\n \"'\\/%@:;,.=&?#[]{}<>*!|-+_~0",
    *("\ufeff", "\udcff", "\ud800", "é", "²", "٣", "℀", "İ", "\u2028", "%ff", "%00", ".."),
    *("nan", "inf", "1e999", "-1", "65536", "9" * 20, "9" * 400, "9" * 5000, "a" * 300),
)
_ANY_JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=8),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=4), inner),
    max_leaves=4,
)


def nested(depth):
    """Return lists nested ``depth`` levels deep."""
    value = []
    for _ in range(depth - 1):
        value = [value]
    return value


def as_bytes(text):
    """Encode a text, turning each lone surrogate into bytes that are not UTF-8."""
    return text.encode(errors="surrogatepass")


@st.composite
def mutated(draw, *samples, tokens=()):
    """Generate one of ``samples`` with up to three edits, which may insert ``tokens``."""
    text = draw(st.sampled_from(samples))
    pieces = st.sampled_from(_ODD_TEXT) | st.text(max_size=2)
    if tokens:
        pieces |= st.sampled_from(tokens)
    for _ in range(draw(st.integers(1, 3))):
        start = draw(st.integers(0, len(text)))
        removed = draw(st.sampled_from((0, 0, 1, 2, 5, 20)))
        text = text[:start] + draw(pieces) + text[start + removed :]
    return text


@st.composite
def mutated_json(draw, *documents):
    """Generate the JSON bytes of one of ``documents``, with a damaged value or damaged syntax."""
    document = draw(st.sampled_from(documents))
    if draw(st.integers(0, 4)) == 4:
        return as_bytes(draw(mutated(json.dumps(document))))
    template, old = draw(st.sampled_from(list(_templates(document))))
    values = (_ANY_JSON | mutated(old)) if isinstance(old, str) else _ANY_JSON
    return _filled(template, json.dumps(draw(values)).encode())


def each_extreme(document):
    """Yield a document's JSON bytes with each value in turn replaced by each extreme value."""
    for template, _ in _templates(document):
        for extreme in EXTREME_JSON.values():
            yield _filled(template, extreme)


def _templates(value):
    """Yield a copy of a document with a hole for each of its values, and the removed value."""
    yield _HOLE, value
    if isinstance(value, dict):
        for name, member in value.items():
            yield from (({**value, name: inner}, old) for inner, old in _templates(member))
    elif isinstance(value, list):
        for index, member in enumerate(value):
            before, after = value[:index], value[index + 1 :]
            yield from (([*before, inner, *after], old) for inner, old in _templates(member))


def _filled(template, value):
    return json.dumps(template).encode().replace(json.dumps(_HOLE).encode(), value)
