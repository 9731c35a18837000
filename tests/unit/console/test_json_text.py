"""JSON for the page, whatever text other programs have stored."""

import json

from etcd_pinwheel.console.json_text import as_json


def test_text_stays_readable():
    assert as_json({"name": "键"}) == '{"name":"键"}'


def test_half_a_character_breaks_nothing():
    text = as_json({"label": "\ud83d", "name": "键"})
    assert json.loads(text.encode()) == {"label": "\ud83d", "name": "键"}
