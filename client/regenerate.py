"""Generate the blocking client, client/sync, from the asyncio client, client/aio.

Run ``python client/regenerate.py``. With ``--check``, it only reports outdated modules. The modules
in client/sync/drivers are written by hand, because threads and event loops differ there.
"""

import ast
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

import unasync

HERE: Final = Path(__file__).resolve().parent
HEAD: Final = "# Generated from client/aio/{name}.py by client/regenerate.py: edit that file.\n"
TAIL: Final = "\n__generated__ = True  # for process/reentrancy.py\n"

TOKENS: Final = {
    "AsyncServiceChannel": "ServiceChannel",
    "aclosing": "closing",
    "async_background": "background",
    "async_signals": "signals",
    "async_waiting": "waiting",
}
"""Names that differ, besides those of the generated classes, which lose their ``Async``."""

CODE: Final = {
    "Generator[bytes]": "Iterator[bytes]",
    "Generator[Response]": "Iterator[Response]",
    "import Generator,": "import Iterator,",
    "import Generator\n": "import Iterator\n",
    "import Awaitable, Callable": "import Callable",
    "Iterable[KeyLike] | Iterable[KeyLike]": "Iterable[KeyLike]",
    "KeyLike]]\n        | Iterable[tuple[KeyLike, KeyLike]]": "KeyLike]]",
    "KeyLike]] | Iterable[tuple[KeyLike, KeyLike]]": "KeyLike]]",
    "self._runtime.abandon()": "self._runtime.abandon(lambda: self.close(timeout=0))",
}
"""Code that differs."""

AWAITABLE: Final = re.compile(r"\bAwaitable\[(\w+)\]")
"""The type of something to await, which becomes the type of its result."""

DOCS: Final = {
    "async with ": "with ",
    "async with`": "with`",
    "async for ": "for ",
    "async for`": "for`",
    "async def ": "def ",
    "await ": "",
    "an asyncio.Event": "a threading.Event",
    "in one task; any task": "in one thread; any thread",
    "Any task may": "Any thread may",
    "The asyncio client.": "The blocking client.",
}
"""Docstring text that differs. It is replaced within a line, so sections keep their layout."""

ASYNC_ONLY: Final = re.compile(r"^ *WrongEventLoop: .*\n", re.MULTILINE)
"""An entry of a ``Raises:`` section that does not apply to the blocking client."""


def generate() -> dict[str, str]:
    """Return the text of each generated module."""
    sources = _modules(HERE / "aio")
    classes = re.findall(r"^class Async(\w+)", "\n".join(sources.values()), re.MULTILINE)
    tokens = {**TOKENS, **{f"Async{name}": name for name in classes}}
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder).resolve()
        for name, text in sources.items():
            path = root / "aio" / f"{name}.py"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        rule = unasync.Rule("/aio/", "/sync/", additional_replacements=tokens)
        unasync.unasync_files([str(path) for path in (root / "aio").rglob("*.py")], [rule])
        for name, made in _modules(root / "sync").items():
            for old, new in CODE.items():
                made = made.replace(old, new)
            made = AWAITABLE.sub(r"\1", made)
            made = HEAD.format(name=name) + _with_docs(made, classes) + TAIL
            (root / "sync" / f"{name}.py").write_text(made)
        _format(root / "sync")
        return _modules(root / "sync")


def _modules(client: Path) -> dict[str, str]:
    """Return the text of each module of a client, except for its drivers."""
    paths = (path.relative_to(client) for path in sorted(client.rglob("*.py")))
    return {
        path.with_suffix("").as_posix(): (client / path).read_text()
        for path in paths
        if path.parts[0] != "drivers"
    }


def _with_docs(text: str, classes: list[str]) -> str:
    """Adapt the docstrings to the blocking client."""
    lines = text.splitlines(keepends=True)
    docstrings = [
        node.body[0]
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef) and ast.get_docstring(node)
    ]
    for docstring in sorted(docstrings, key=lambda node: node.lineno, reverse=True):
        span = slice(docstring.lineno - 1, docstring.end_lineno)
        lines[span] = [_adapted("".join(lines[span]), classes)]
    return "".join(lines)


def _adapted(docstring: str, classes: list[str]) -> str:
    docstring = re.sub(rf"\bAsync({'|'.join(classes)})\b", r"\1", docstring)
    for old, new in DOCS.items():
        docstring = docstring.replace(old, new)
    return ASYNC_ONLY.sub("", docstring)


def _format(folder: Path) -> None:
    config = str(HERE.parent / "pyproject.toml")
    ruff = [sys.executable, "-m", "ruff"]
    sort = ["check", "--quiet", "--select", "I", "--fix"]
    for command in (sort, ["format", "--quiet"]):
        subprocess.run([*ruff, *command, "--config", config, folder], check=True)


def main() -> int:
    made, present = generate(), _modules(HERE / "sync")
    stale = sorted(
        name for name in made.keys() | present.keys() if made.get(name) != present.get(name)
    )
    if "--check" in sys.argv[1:]:
        if stale:
            print(f"client/sync is out of date: {', '.join(stale)}. Run client/regenerate.py")
        return bool(stale)
    for name in stale:
        path = HERE / "sync" / f"{name}.py"
        if name in made:
            path.parent.mkdir(exist_ok=True)
            path.write_text(made[name])
            print(f"wrote client/sync/{name}.py")
        else:
            path.unlink()
            print(f"removed client/sync/{name}.py")
    return 0


if __name__ == "__main__":
    sys.exit(main())
