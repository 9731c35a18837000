"""JSON serialization of any text that applications may have stored."""

import json

from etcd_pinwheel.console.json_text import as_json


def test_non_ascii_text_is_not_escaped():
    assert as_json({"name": "键"}) == '{"name":"键"}'


def test_a_lone_surrogate_is_escaped():
    text = as_json({"label": "\ud83d", "name": "键"})
    assert json.loads(text.encode()) == {"label": "\ud83d", "name": "键"}
