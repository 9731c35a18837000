"""A pickle names the module that defined its class, which may have moved or been renamed since.

``pickles-68782b6.json`` has that release's protocol 0 pickle of each public class, function, error
table and enum member that it could pickle. test_stored_files.py covers results and errors.
"""

import json
import pickle
from dataclasses import replace
from pathlib import Path
from pkgutil import resolve_name

import pytest

from etcd_pinwheel.client.balancing import PINNED_MULTI_TABLE, ErrorTable

PICKLES = json.loads(Path(__file__).with_name("pickles-68782b6.json").read_text())


def corrected(value):
    """Add the RPCs that the release's pinned_multi wrongly did not retry."""
    if isinstance(value, dict) and "pinned_multi" in value:
        policy = value["pinned_multi"]
        return {**value, "pinned_multi": replace(policy, table=corrected(policy.table))}
    if isinstance(value, ErrorTable) and value.rows == PINNED_MULTI_TABLE.rows:
        assert value.repeatable < PINNED_MULTI_TABLE.repeatable
        return replace(value, repeatable=PINNED_MULTI_TABLE.repeatable)
    return value


@pytest.mark.parametrize("name", PICKLES)
def test_a_pickle_loads_as_the_current_object(name):
    assert corrected(pickle.loads(PICKLES[name].encode("latin-1"))) == resolve_name(name)
