"""Emulate ``lazy import`` on Python 3.14, which the Wine and PyInstaller environments run.

Removing the keyword is not enough, because lazy imports also break import cycles and guard optional
libraries. ``backport`` turns each one into a function that runs when its name is first looked up.
It copies this file into the package, so the file may import only the standard library.
"""

import ast
import builtins
import re
import shutil
import symtable

HAS_LAZY_IMPORT = re.compile(r"^\s*lazy (import|from) ", re.M)
DEFERRED_IMPORT = """
from etcd_pinwheel._lazy_imports import defer as _defer

@_defer(globals(), "{name}")
def _import():
    global {name}
    {statement}
"""


def backport(source):
    """Rewrite the lazy imports in a copy of the repository, and return its path."""
    for path in source.rglob("*.py"):
        code = path.read_text("utf-8")
        if HAS_LAZY_IMPORT.search(code):
            path.write_text(ast.unparse(_Rewriter(code).visit(ast.parse(code))), "utf-8")
    shutil.copy(__file__, source / "src" / "etcd_pinwheel" / "_lazy_imports.py")
    return source


class _Rewriter(ast.NodeTransformer):
    def __init__(self, code):
        self._top_level = symtable.symtable(code, "<module>", "exec")
        self._names = []

    def visit_Call(self, node):
        """Add the deferred names to ``dir()``, from which the root package builds ``__all__``."""
        if isinstance(node.func, ast.Name) and node.func.id == "dir" and not node.args:
            return ast.parse(f"[*dir(), *{self._names}]", mode="eval").body
        return self.generic_visit(node)

    def visit_Import(self, node):
        if not node.is_lazy:
            return node
        node.is_lazy = False
        statements = []
        for alias in list(node.names):
            node.names = [alias]
            name = alias.asname or alias.name.partition(".")[0]
            code = ast.unparse(node)
            # Top-level code has already taken its builtins, and needs the import at once anyway
            if not self._top_level.lookup(name).is_referenced():
                code = DEFERRED_IMPORT.format(name=name, statement=code)
                self._names.append(name)
            statements += ast.parse(code).body
        return statements

    visit_ImportFrom = visit_Import  # noqa: N815


def defer(namespace, name):
    """Return a decorator for the function that imports ``name`` into a module's namespace."""
    if not isinstance(namespace["__builtins__"], _Builtins):
        namespace["__builtins__"] = _Builtins(namespace)
        namespace["__getattr__"] = namespace["__builtins__"].attribute
    fallback = namespace["__builtins__"]
    fallback.pop(name, None)  # the import may shadow a builtin
    return fallback.imports.setdefault(name, []).append


class _Builtins(dict):
    """A module's own builtins, where Python looks for every name that is not yet a global."""

    def __init__(self, namespace):
        super().__init__(vars(builtins))
        self.imports = {}
        self._namespace = namespace

    def __missing__(self, name):
        for run_import in self.imports[name]:
            run_import()
        return self._namespace[name]

    def attribute(self, name):
        if name not in self.imports:
            raise AttributeError(f"module {self._namespace['__name__']} has no attribute {name}")
        return self[name]
