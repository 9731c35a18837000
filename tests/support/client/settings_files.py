"""Hypothesis strategies for settings, and files that exceed the limits."""

from hypothesis import strategies as st

FRAGMENTS = [
    *"'\"\\$`#!=:.,;&|<>*?~%@-_[]{}() \t\n\r\f\0\x1b\x7f\x85\xa0\u2028\ufeffé你😀aA01",
    *("${A}", "${A:-x}", "$(echo x)", "$A", "\\\\", "\\n", "\\u", "---", "<<", "__", "export "),
    *("<%= a %>", "null", "off", "1e3", "0x1F", "12:30", "2026-01-31", "2026-01-31 09:00:00"),
]
"""Text that has a special meaning in at least one format."""

TEXTS = st.lists(st.sampled_from(FRAGMENTS), max_size=6).map("".join) | st.text(max_size=8)
SCALARS = TEXTS | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False)
WORDS = st.sampled_from(["a", "b", "db", "pool_size", "v2"])


def settings_with(names, leaves, *, lists=True, min_size=0):
    def containers(inner):
        sections = st.dictionaries(names, inner, min_size=min_size, max_size=3)
        return sections | st.lists(inner, min_size=min_size, max_size=3) if lists else sections

    return st.dictionaries(names, st.recursive(leaves, containers, max_leaves=5), max_size=3)


def _repeated(first, line, count):
    return first + "".join(line(n) for n in range(1, count))


SIZE, DEPTH = "limit of 4,000,000 bytes", "limit of 100 levels"
OVERSIZED = {
    "aliases.yaml": (
        _repeated("a0: &a0 [x]\n", lambda n: f"a{n}: &a{n} [{f'*a{n - 1},' * 9}]\n", 12),
        SIZE,
    ),
    "merges.yaml": (
        _repeated("a0: &a0 {x: 1}\n", lambda n: f"a{n}: &a{n} {{<<: [{f'*a{n - 1},' * 9}]}}\n", 12),
        SIZE,
    ),
    "strings.yaml": (f"a: &a {'x' * 10_000}\nb: [{'*a,' * 500}]", SIZE),
    "chain.yaml": (_repeated("a0: &a0 [x]\n", lambda n: f"a{n}: &a{n} [*a{n - 1}]\n", 150), DEPTH),
    "itself.yaml": ("a: &a\n  b: *a\n", r"line 2 has the alias \*a inside its own anchor"),
    "brackets.yaml": ("a: " + "[" * 100_000, DEPTH),
    "dashes.yaml": ("a:\n" + "- " * 100_000, DEPTH),
    "doubling.env": (_repeated("A0=x\n", lambda n: f"A{n}=${{A{n - 1}}}${{A{n - 1}}}\n", 40), SIZE),
    "wide.env": (f"A={'x' * 100_000}\nB={'${A}' * 10_000}", SIZE),
    "deep.env": ("A__" * 100_000 + "A=1", DEPTH),
    "defaults.env": ("A=" + "${B:-" * 100_000, DEPTH),
    "defaults.ini": (_repeated(f"[DEFAULT]\na={'x' * 100_000}\n", "[s{}]\n".format, 100), SIZE),
    "deep.toml": ("a." * 100_000 + "a=1", DEPTH),
    "deep.properties": ("a." * 100_000 + "a=1", DEPTH),
    "deep.json": ('{"a":' * 400 + "1" + "}" * 400, DEPTH),
    "deeper.json": ('{"a":' * 100_000 + "1" + "}" * 100_000, DEPTH),
}
"""The text of each file, and a pattern for its error message."""
