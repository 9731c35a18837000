"""A deeply nested stored field is rejected before it is formatted, which takes quadratic time.

Only the size of the stack limits what the JSON parser accepts.
"""

import pytest

from etcd_pinwheel import SettingsError
from etcd_pinwheel.client.recipes.configuration.release import Pointer, Release
from etcd_pinwheel.client.recipes.configuration.reports import SettingsUser
from etcd_pinwheel.client.recipes.discovery.catalog import _top_level_version

NESTED = b"[" * 600 + b"]" * 600


def test_the_author_of_a_release():
    with pytest.raises(SettingsError, match="nesting exceeds"):
        Release.from_json(1, b'{"values": {}, "author": %b}' % NESTED, any_depth=True)


def test_the_canaries_of_a_pointer():
    with pytest.raises(SettingsError, match="nesting exceeds"):
        Pointer.from_json(b'{"release": 1, "latest": 1, "trials": %b}' % NESTED)


def test_the_instance_of_a_report():
    report = b'{"instance": %b, "releases": {}, "source": "etcd", "trouble": ""}' % NESTED
    with pytest.raises(SettingsError, match="nesting exceeds"):
        SettingsUser.from_json(report)


def test_the_version_of_a_registration():
    assert _top_level_version(b'{"version": [1]}') == "[1]"
    assert _top_level_version(b'{"version": %b}' % NESTED) == ""
