"""Import paths that existed only between releases keep working.

``unreleased-paths.json`` lists the public names of each such module. Paths that a release records
are in its ``surface-*.json`` instead.
"""

import json
from importlib import import_module
from pathlib import Path

import pytest

import etcd_pinwheel

PATHS = json.loads(Path(__file__).with_name("unreleased-paths.json").read_text())


@pytest.mark.parametrize("module", PATHS)
def test_an_unreleased_path_imports_the_public_objects(module: str) -> None:
    for name in PATHS[module].split():
        assert getattr(import_module(module), name) is getattr(etcd_pinwheel, name)
