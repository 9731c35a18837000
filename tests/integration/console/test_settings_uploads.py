"""The console reads an uploaded file with the application's model."""

import pytest

from tests.support.console.served_console import ServedConsole

pytestmark = pytest.mark.process


def test_the_model_decides_what_off_means(console_cluster, etcd):
    models = {"switches": dict[str, bool]}
    releases = etcd.releases("switches")
    with ServedConsole(console_cluster.endpoints, write=True, models=models) as served:
        for action, fields in {
            "create": {"app": "switches", "env": "default", "text": "a: off"},
            "import": {"thing": "switches/default", "base": 1, "text": "a: on"},
        }.items():
            body = fields | {"format": "yaml", "based_on": releases.state().token}
            status, response = served.ask(f"api/settings/{action}", body)
            assert status == 200, response
    assert [each.values for each in releases.history()] == [
        {"a": True},
        {"a": False},
    ]
