"""The state of ``--etcd-isolate`` in a subprocess."""

from etcd_pinwheel import Client
from etcd_pinwheel.base import isolation


def test_a_variable_that_is_set_after_the_import_redirects_clients(monkeypatch, tmp_path):
    monkeypatch.setattr(isolation, "active", None)
    monkeypatch.setenv(isolation.VARIABLE, f"http://127.0.0.1:1 {tmp_path}")
    client = Client("127.0.0.1:2")
    client.close()
    assert client.config.endpoints[0].url == "http://127.0.0.1:1"
