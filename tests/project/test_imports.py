"""Imports are at the top of each module, and every annotation can be evaluated."""

import ast
import inspect
import warnings
from importlib import import_module

import pytest

from tests.support.wheels import installed_files

MODULES = {
    f"etcd_pinwheel/{name}".removesuffix(".py").removesuffix("/__init__").replace("/", "."): path
    for name, path in installed_files().items()
    if path.suffix == ".py"
}
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
NEEDS_ANOTHER_SYSTEM = ("process_tree.windows", "torchrun.", "__pyinstaller")


@pytest.fixture(scope="module")
def trees():
    return {name: ast.parse(path.read_text("utf-8")) for name, path in MODULES.items()}


def unguarded_imports(node):
    """Yield the imports in a function, except those whose ImportError or platform it handles."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Import | ast.ImportFrom):
            yield child
        is_for_a_platform = isinstance(child, ast.If) and "sys.platform" in ast.unparse(child.test)
        if not (is_for_a_platform or isinstance(child, ast.Try | ast.With)):
            yield from unguarded_imports(child)


def test_functions_leave_their_imports_to_lazy_import(trees):
    found = [
        f"{name}:{each.lineno}"
        for name, tree in trees.items()
        # pytest reads every attribute of a plugin, which would resolve its lazy imports
        if not name.endswith("_plugin")
        for function in ast.walk(tree)
        if isinstance(function, FUNCTIONS)
        for each in unguarded_imports(function)
    ]
    assert found == []


def definitions(owner, module):
    """Yield the functions and classes that a module defines, including the members of classes."""
    for value in list(vars(owner).values()):
        if isinstance(value, property | classmethod | staticmethod):
            value = value.fget if isinstance(value, property) else value.__func__
        if (inspect.isfunction(value) or inspect.isclass(value)) and value.__module__ == module:
            yield value
            if inspect.isclass(value):
                yield from definitions(value, module)


def test_every_annotation_can_be_evaluated():
    """``inspect.signature`` evaluates them, and so do autospec, pydantic and FastAPI."""
    failures = []
    with warnings.catch_warnings(action="ignore"):  # of the libraries that the integrations import
        for name in MODULES:
            if not any(part in name for part in NEEDS_ANOTHER_SYSTEM):
                for value in definitions(import_module(name), name):
                    try:
                        inspect.get_annotations(value)
                    except Exception as error:
                        failures.append(f"{name}.{value.__qualname__}: {error!r}")
    assert failures == []
