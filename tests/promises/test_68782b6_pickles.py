"""A pickle names the module that defined its class, which may have moved or been renamed since.

``pickles-68782b6.json`` has that release's protocol 0 pickle of each public class, function, error
table and enum member that it could pickle. test_68782b6_files.py covers results and errors.
"""

import json
import pickle
from pathlib import Path
from pkgutil import resolve_name

import pytest

PICKLES = json.loads(Path(__file__).with_name("pickles-68782b6.json").read_text())


@pytest.mark.parametrize("name", PICKLES)
def test_a_pickle_loads_as_the_current_object(name):
    assert pickle.loads(PICKLES[name].encode("latin-1")) == resolve_name(name)
