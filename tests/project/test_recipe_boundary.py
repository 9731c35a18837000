"""Recipes use no private member of another module's object.

Such an access needs no import, so import-linter cannot see it. Ruff's SLF001 would also reject
the classes of one module that work together.
"""

import ast
import re

import pytest

from tests.support.paths import ROOT

AIO = ROOT / "client" / "aio"
CLIENT_OBJECTS = [
    *(AIO / f"{name}.py" for name in ("kv", "lease", "loss", "watch", "recipe_core/__init__")),
    ROOT / "client" / "core" / "service_base.py",
]
"""The modules whose objects a recipe can get without importing them."""
RECIPES = sorted(
    {
        *(ROOT / "client" / "recipes").rglob("*.py"),
        *(AIO / "recipes").rglob("*.py"),
        *(AIO / "recipe_core").rglob("*.py"),
        *(
            path
            for path in AIO.glob("*.py")
            if re.search(r"^from \.recipe_core", path.read_text("utf-8"), re.MULTILINE)
        ),
    }
)
NAMED_TUPLE_API = {"_asdict", "_fields", "_replace"}


def parse(path):
    return ast.parse(path.read_text("utf-8"))


def is_self(node):
    return ast.unparse(node) in ("self", "cls", "super()")


def members_in(tree):
    """Return the names of the methods and attributes that a module's classes define."""
    names = set()
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(ctx=ast.Store()) if is_self(node.value):
                names.add(node.attr)
            case ast.ClassDef():
                for member in node.body:
                    match member:
                        case ast.FunctionDef(name) | ast.AsyncFunctionDef(name):
                            names.add(name)
                        case ast.AnnAssign(ast.Name(name)) | ast.Assign([ast.Name(name)]):
                            names.add(name)
    return names


def imported_by(path):
    """Yield the files from which a module imports names."""
    for node in ast.walk(parse(path)):
        if isinstance(node, ast.ImportFrom) and node.level and node.module:
            file = path.parents[node.level - 1] / f"{node.module.replace('.', '/')}.py"
            if file.exists():
                yield file


def undo_receivers(tree):
    """Yield the uses of ``self`` in ``@undone_by(lambda self, result: ...)``, under any name."""
    for node in ast.walk(tree):
        match node:
            case ast.Call(ast.Name("undone_by"), [ast.Lambda(arguments, body)]):
                own = arguments.args[0].arg
                yield from (each for each in ast.walk(body) if getattr(each, "id", None) == own)


def foreign_accesses(tree, foreign_names):
    """Return the accesses to private members that may belong to another module.

    Types are unknown here, so a name that both this module and another one define counts too.
    """
    allowed = (members_in(tree) - foreign_names) | NAMED_TUPLE_API
    receivers = set(undo_receivers(tree))
    found = []
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(owner, name):
                pass
            case ast.Call(ast.Name("getattr" | "setattr"), [owner, ast.Constant(name), *_]):
                pass
            case _:
                continue
        is_private = name.startswith("_") and not name.endswith("__")
        if is_private and not (name in allowed or is_self(owner) or owner in receivers):
            found.append(ast.unparse(node))
    return found


def test_recipes_use_no_private_member_of_another_module():
    assert {AIO / "lock.py", AIO / "sweeper.py", AIO / "recipes" / "once.py"} <= set(RECIPES)
    others = {path: {*CLIENT_OBJECTS, *imported_by(path)} - {path} for path in RECIPES}
    members = {path: members_in(parse(path)) for path in set().union(*others.values())}
    found = [
        f"{path.relative_to(ROOT)}: {access}"
        for path in RECIPES
        for access in foreign_accesses(parse(path), set().union(*map(members.get, others[path])))
    ]
    assert found == []


@pytest.mark.parametrize(
    ("code", "is_rejected"),
    [
        ("self._core._caller", True),
        ("lease._keeper", True),
        ("getattr(kv, '_core')", True),
        ("watch._end()", True),
        ("undone_by(lambda own, watch: watch._end())", True),
        ("undone_by(lambda own, _: own._end())", False),
        ("self._end()", False),
        ("other._wake()", False),
        ("lease.__aexit__", False),
    ],
)
def test_the_check_tells_own_members_from_foreign_ones(code, is_rejected):
    module = f"class Recipe:\n def _wake(self): ...\n def _end(self): {code}"
    assert bool(foreign_accesses(ast.parse(module), {"_end"})) is is_rejected
