"""health_aware: each field has one owner, and the constants are in one place."""

import ast
from pathlib import Path

import pytest

from etcd_pinwheel.balancers import health_aware

MODULES = sorted(Path(health_aware.__file__).parent.glob("*.py"))
modules = pytest.mark.parametrize("path", MODULES, ids=lambda path: path.name)


@modules
def test_a_module_writes_only_the_fields_that_it_defines(path):
    defined, written = set(), set()
    for node in ast.walk(ast.parse(path.read_bytes())):
        match node:
            case ast.Attribute(ast.Name("self"), name, ast.Store()) | ast.AnnAssign(ast.Name(name)):
                defined.add(name)
            case ast.Attribute(_, name, ast.Store()):
                written.add(name)
    assert written <= defined


@modules
def test_only_the_options_module_defines_tuning_constants(path):
    values = [e.value for e in ast.parse(path.read_bytes()).body if isinstance(e, ast.AnnAssign)]
    assert any(isinstance(each, ast.Constant) for each in values) == (path.name == "options.py")
