"""The console reads an uploaded file with the application's model."""

import pytest

from tests.support.console.served_console import ServedConsole

pytestmark = pytest.mark.process


def test_the_model_decides_what_off_means(console_cluster, etcd):
    models = {"switches": dict[str, bool]}
    with ServedConsole(console_cluster.endpoints, write=True, models=models) as served:
        served.ask(
            "api/settings/create",
            {"format": "yaml", "app": "switches", "env": "default", "text": "a: off"},
        )
        served.ask(
            "api/settings/import",
            {"format": "yaml", "thing": "switches/default", "base": 1, "text": "a: on"},
        )
    assert [each.values for each in etcd.releases("switches").history()] == [
        {"a": True},
        {"a": False},
    ]
