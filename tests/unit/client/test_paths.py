"""Paths in settings keep their meaning after the application changes its working directory."""

import os
import pickle
from pathlib import Path

import pytest

from etcd_pinwheel import AsyncClient, Client, ConfigError, Endpoint, Tls
from etcd_pinwheel.client.auth.sources import password_file_reader
from etcd_pinwheel.client.endpoints import resolve_endpoint, resolved_socket
from etcd_pinwheel.client.paths import full_path
from etcd_pinwheel.client.recipes.cache_file import read_cache_file, write_cache_file
from tests.support.certificates import sign
from tests.support.permissions import private_parent
from tests.support.plugins.skips import not_applicable


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The working and home directory, with a certificate and an empty subdirectory."""
    monkeypatch.chdir(tmp_path)
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path))
    sign(tmp_path, "mine")
    (tmp_path / "elsewhere").mkdir()
    return Path.cwd()


@pytest.mark.parametrize("api", [Client, AsyncClient])
@pytest.mark.parametrize("transport", ["auto", "grpcio"])
@pytest.mark.parametrize("spell", [str, Path, "./{}".format, "~/{}".format])
@pytest.mark.parametrize("is_per_endpoint", [False, True])
def test_certificates_are_reloaded_after_chdir(
    folder, logged, api, transport, spell, is_per_endpoint
):
    files = {"ca": spell("mine.pem"), "cert": spell("mine.pem"), "key": spell("mine.key")}
    endpoint = Endpoint("https://10.0.0.1", Tls(**files) if is_per_endpoint else None)
    client = api([endpoint], transport=transport, **({} if is_per_endpoint else files))
    endpoint_set = client._runtime.endpoint_set
    (used,) = endpoint_set.endpoints
    first = endpoint_set.setup(used)
    os.chdir("elsewhere")
    assert endpoint_set.setup(used) is not first
    assert client._core.of(endpoint_set.current_config())  # as after a fork
    assert logged == []
    assert client.config.tls_of(client.config.endpoints[0]) == Tls(**files)


def test_paths_are_resolved_when_the_client_gets_them(folder):
    early = Endpoint("https://10.0.0.1", Tls(ca="../mine.pem"))
    os.chdir("elsewhere")
    client = Client([early])
    os.chdir(folder)
    client.set_endpoints([Endpoint("https://10.0.0.2", Tls(ca="mine.pem"))])
    (used,) = client._runtime.endpoint_set.endpoints
    assert used.tls == Tls(ca=str(folder / "mine.pem"))


@pytest.mark.parametrize("setting", ["ca", "config"])
@pytest.mark.parametrize("path", ["missing.pem", "~/missing.pem"])
def test_a_missing_file_is_reported_with_its_full_path(folder, setting, path):
    with pytest.raises(ConfigError) as caught:
        Client("10.0.0.1", **{setting: path})
    assert "No such file" in str(caught.value)
    assert str(folder) in str(caught.value)


@not_applicable(os.name == "nt", "symbolic links need a privilege on Windows")
def test_symbolic_links_are_left_for_each_read_to_follow(folder):
    (folder / "elsewhere" / "deep").mkdir()
    (folder / "link").symlink_to("elsewhere/deep")
    assert full_path("link/../ca.pem") == f"{folder}/link/../ca.pem"


def test_a_socket_keeps_its_url_and_its_directory(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "getcwd", lambda: os.path.abspath("/srv"))
    resolved = resolve_endpoint(Endpoint("unix://localhost:2379"))
    monkeypatch.undo()
    assert resolved == Endpoint("unix://localhost:2379")
    for each in (resolved, resolve_endpoint(resolved), pickle.loads(pickle.dumps(resolved))):
        assert resolved_socket(each) == os.path.abspath("/srv/localhost:2379")


def test_a_socket_in_a_deep_directory_is_dialed_by_its_relative_path(folder):
    (deep := folder / ("d" * 110)).mkdir()
    os.chdir(deep)
    resolved = resolve_endpoint(Endpoint("unix:etcd.sock"))
    assert resolved_socket(resolved) == "etcd.sock"
    (deep / "below").mkdir()
    os.chdir("below")
    assert resolved_socket(resolved) == os.path.join("..", "etcd.sock")


@not_applicable(os.name == "nt", "Windows does not check the directories above a file")
def test_relative_paths_need_no_permission_above_the_working_directory(folder, logged):
    os.chdir("elsewhere")
    sign(Path(), "own")
    Path("password").write_text("sesame")
    Path("etcd.toml").write_text('ca = "own.pem"\ncert = "own.pem"\nkey = "./own.key"')
    earlier = Client("10.0.0.1", ca="own.pem")._runtime.endpoint_set
    with private_parent():
        Client("10.0.0.1", config="etcd.toml")
        earlier.setup(earlier.endpoints[0])  # it has dropped its privileges since
        assert password_file_reader(full_path("password"))() == "sesame"
        write_cache_file(cache := Path(full_path("cache/file.json")), '{"a": 1}')
        assert read_cache_file(cache) == {"a": 1}
        assert resolved_socket(resolve_endpoint(Endpoint("unix:etcd.sock"))) == "etcd.sock"
    assert logged == []
