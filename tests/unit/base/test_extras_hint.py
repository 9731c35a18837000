"""The command in an error about a missing extra matches how the package was installed.

test_install_routes.py runs these commands in real installations.
"""

import json
import sys
from importlib import metadata

import pytest

from etcd_pinwheel.base.extras import install

METADATA = """Metadata-Version: 2.1
Name: etcd-pinwheel
Requires-Dist: grpcio>=1.60
Requires-Dist: dnspython>=2.1; extra == "srv"
Requires-Dist: click>=8; extra == "cli"
Requires-Dist: etcd-pinwheel[cli,srv]; extra == "bench"
Requires-Dist: rich>=13; extra == "bench"
"""
COMMIT = {"vcs_info": {"vcs": "git", "commit_id": "abc123"}}


@pytest.fixture
def hint(tmp_path, monkeypatch):
    """Return the hint for ``srv`` in an activated environment with this install record."""
    monkeypatch.setattr(sys, "executable", "/env/bin/python")
    monkeypatch.setattr("shutil.which", lambda _name: "/env/bin/pip")
    monkeypatch.setenv("VIRTUAL_ENV", sys.prefix)
    monkeypatch.setattr(metadata, "distribution", lambda _name: metadata.Distribution.at(tmp_path))

    def hint_for(origin, installer="pip", extra="srv"):
        (tmp_path / "METADATA").write_text(METADATA)
        (tmp_path / "INSTALLER").write_text(f"{installer}\n")
        if origin:
            (tmp_path / "direct_url.json").write_text(json.dumps(origin))
        return install(extra)

    return hint_for


@pytest.mark.parametrize(
    ("origin", "arguments"),
    [
        (None, "'dnspython>=2.1'"),
        ({"url": "file:///deleted/main.zip", "archive_info": {}}, "'dnspython>=2.1'"),
        (
            {"url": "https://example.org/main.zip", "archive_info": {}},
            "'etcd-pinwheel[srv] @ https://example.org/main.zip'",
        ),
        (
            {"url": "https://example.org/p.git", **COMMIT},
            "'etcd-pinwheel[srv] @ git+https://example.org/p.git@abc123'",
        ),
        (
            {"url": "https://example.org/p.git", "subdirectory": "etcd", **COMMIT},
            "'etcd-pinwheel[srv] @ git+https://example.org/p.git@abc123#subdirectory=etcd'",
        ),
    ],
)
def test_the_hint_names_the_original_source(hint, origin, arguments):
    assert hint(origin) == f"pip install {arguments}"


@pytest.mark.parametrize(("editable", "flag"), [(False, ""), (True, "-e ")])
def test_a_directory_is_named_by_its_path(hint, tmp_path, editable, flag):
    clone = tmp_path / "my clone"
    clone.mkdir()
    origin = {"url": clone.as_uri(), "dir_info": {"editable": editable}}
    assert hint(origin) == f"pip install {flag}'{clone}[srv]'"


def test_a_local_repository_gets_a_host(hint, tmp_path):
    url = f"git+file://localhost{tmp_path}@abc123"
    command = hint({"url": tmp_path.as_uri(), **COMMIT})
    assert command == f"pip install 'etcd-pinwheel[srv] @ {url}'"


def test_without_a_source_the_hint_never_names_the_package_itself(hint):
    assert hint(None, extra="bench,cli") == "pip install 'click>=8' 'dnspython>=2.1' 'rich>=13'"


def test_the_hint_uses_the_same_installer(hint):
    assert hint(None, "uv") == "uv pip install 'dnspython>=2.1'"


def test_the_hint_names_an_environment_that_is_not_activated(hint, monkeypatch):
    monkeypatch.setattr("shutil.which", lambda _name: "/usr/bin/pip")
    monkeypatch.delenv("VIRTUAL_ENV")
    assert hint(None).startswith("/env/bin/python -m pip install ")
    assert hint(None, "uv").startswith("uv pip install --python /env/bin/python ")


def test_a_copy_that_was_never_installed_still_gets_a_hint(monkeypatch):
    def not_installed(name):
        raise metadata.PackageNotFoundError(name)

    monkeypatch.setattr(metadata, "distribution", not_installed)
    assert install("srv") == "pip install './etcd-pinwheel[srv]' (use the path of your clone)"
