"""Texts that remember their template."""

import copy
import json
import pickle

import pytest

from etcd_pinwheel.client.doctor.findings import left, problem
from etcd_pinwheel.client.doctor.text import Text

TEXT = Text("{names} are {entries:,} behind.", names=("a", "{b}", "c"), entries=3500)


def test_a_text_equals_its_formatted_string():
    assert TEXT == "a, {b} and c are 3,500 behind."
    assert json.dumps(TEXT) == '"a, {b} and c are 3,500 behind."'


@pytest.mark.parametrize("again", [copy.deepcopy, lambda text: pickle.loads(pickle.dumps(text))])
def test_a_copy_remembers_its_template(again):
    copied = again(TEXT)
    assert (type(copied), copied) == (Text, TEXT)
    assert copied.template == "{names} are {entries:,} behind."
    assert copied.values == {"names": ("a", "{b}", "c"), "entries": 3500}


def test_the_parts_of_a_finding_share_values():
    found = problem("{name} ends.", "It has {time}.", left(3), name="a", time=left(0.5))
    assert (found.what, found.why, found.advice) == ("a ends.", "It has 12 hours.", "3 days")
    assert found.what.values == {"name": "a"}
    assert found.why.values["time"].template == "{hours} hours"
    assert found.advice.values == {"days": 3}
