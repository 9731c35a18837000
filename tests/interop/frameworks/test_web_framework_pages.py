"""The pages about FastAPI, Flask and Django, under the servers that they name.

What is gone when a server has ended was given up: a lease would live for seconds more.
"""

import json
from typing import Any

import pytest

from etcd_pinwheel import Client
from tests.support.frameworks.pages import Page
from tests.support.frameworks.programs import WAIT_SECONDS, Shell, get, stop
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

FASTAPI, FLASK, DJANGO = Page("fastapi"), Page("flask"), Page("django")
GUNICORN_HOOKS = Page("gunicorn").files["gunicorn.conf.py"]


def answer(address: str) -> dict[str, Any]:
    status, text = get(address)
    return json.loads(text) if status == 200 else {}


def followers(etcd: Client) -> set[int]:
    """The leases of the processes that follow the settings."""
    return {kv.lease for kv in etcd.range("settings/shop/default/instances/", prefix=True)}


def registered(etcd: Client) -> set[int]:
    """The leases of the processes that have registered."""
    return {kv.lease for kv in etcd.range("services/", prefix=True)}


def assert_greets_and_counts(address: str, etcd: Client) -> None:
    assert answer(address) == {"greeting": "hello", "visits": 1}
    assert answer(address) == {"greeting": "hello", "visits": 2}
    etcd.releases("shop").publish({"greeting": "ahoy"})
    eventually(lambda: answer(address)["greeting"] == "ahoy", WAIT_SECONDS)


def test_fastapi_with_workers(shell: Shell, etcd: Client) -> None:
    FASTAPI.write_files(shell.folder)
    with shell.serve(FASTAPI.command("--workers")) as (uvicorn, address):
        eventually(lambda: len(registered(etcd)) == len(followers(etcd)) == 2, WAIT_SECONDS)
        with etcd.services("shop") as shops:
            assert [each.address for each in shops.instances] == ["10.0.0.7:8000"]
        assert_greets_and_counts(address, etcd)
        assert stop(uvicorn) == 0
        assert registered(etcd) == followers(etcd) == set()
    shell.assert_no_complaints()


def test_fastapi_with_the_reloader(shell: Shell, etcd: Client) -> None:
    FASTAPI.write_files(shell.folder)
    with shell.serve(FASTAPI.command("--reload")) as (uvicorn, address):
        (before,) = registered(etcd)
        shell.save_until("main.py", "hello", "hi", lambda: "Reloading" in shell.log)
        eventually(lambda: answer(address).get("greeting") == "hi", WAIT_SECONDS)
        (after,) = registered(etcd)
        assert after != before
        assert stop(uvicorn) == 0
        assert registered(etcd) == set()
    shell.assert_no_complaints()


@pytest.mark.parametrize(
    "at_import",
    ["", "settings()\n"],
    ids=["as it stands", "settings used before the fork"],
)
def test_flask_under_gunicorn(shell: Shell, etcd: Client, at_import: str) -> None:
    (shell.folder / "app.py").write_text(FLASK.files["app.py"] + at_import)
    (shell.folder / "gunicorn.conf.py").write_text(GUNICORN_HOOKS)
    with shell.serve(FLASK.command("gunicorn")) as (gunicorn, address):
        assert_greets_and_counts(address, etcd)
        eventually(lambda: len(registered(etcd)) == 2 and bool(followers(etcd)), WAIT_SECONDS)
        assert stop(gunicorn) == 0
        assert registered(etcd) == followers(etcd) == set()
    shell.assert_no_complaints()


def test_flask_with_the_reloader(shell: Shell, etcd: Client) -> None:
    (shell.folder / "app.py").write_text(FLASK.files["app.py"] + "print('imported')\n")
    with shell.serve(FLASK.command("flask run")) as (_, address):
        assert shell.log.count("imported") == 2
        assert answer(address) == {"greeting": "hello", "visits": 1}
        eventually(lambda: bool(followers(etcd)), WAIT_SECONDS)
        (before,) = followers(etcd)
        shell.save_until("app.py", "hello", "hi", lambda: "Detected change" in shell.log)
        eventually(lambda: answer(address).get("greeting") == "hi", WAIT_SECONDS)
        assert before not in followers(etcd)
    shell.assert_no_complaints()


@pytest.fixture
def project(shell: Shell) -> Shell:
    """A new project of Django's, with the page's lines."""
    shell.run(DJANGO.command("startproject"))
    DJANGO.write_files(shell.folder)
    return shell


def test_django_under_gunicorn(project: Shell, etcd: Client) -> None:
    with project.serve(DJANGO.command("gunicorn")) as (gunicorn, address):
        assert get(address)[0] == 200
        project.run(DJANGO.command("echo"))
        project.run(DJANGO.command("settings publish"))
        eventually(lambda: get(address) == (503, "Back soon"), WAIT_SECONDS)
        eventually(lambda: bool(followers(etcd)), WAIT_SECONDS)
        assert stop(gunicorn) == 0
        assert followers(etcd) == set()
    project.assert_no_complaints()


def test_django_with_the_reloader(project: Shell, etcd: Client) -> None:
    with project.serve(DJANGO.command("runserver")) as (_, address):
        assert get(address)[0] == 200
        eventually(lambda: bool(followers(etcd)), WAIT_SECONDS)
        (before,) = followers(etcd)
        project.save_until("shop/etcd.py", "False", "True", lambda: "reloading" in project.log)
        eventually(lambda: get(address) == (503, "Back soon"), WAIT_SECONDS)
        assert before not in followers(etcd)
    project.assert_no_complaints()


def test_django_migrates_under_a_lock(project: Shell, etcd: Client) -> None:
    with (
        etcd.lock("migrate", ttl=60) as other_machine,
        project.start(DJANGO.command("pinwheel lock")) as migration,
    ):
        eventually(lambda: etcd.count("migrate/", prefix=True) == 2, WAIT_SECONDS)
        assert not (project.folder / "db.sqlite3").exists()
        other_machine.release()
        assert migration.wait(WAIT_SECONDS) == 0
    assert "Applying auth.0001_initial... OK" in project.log
    assert etcd.count("migrate/", prefix=True) == 0
    nowhere = f"unix://{project.folder}/no-etcd"
    checked = project.run("python manage.py check", ETCD_PINWHEEL_ENDPOINTS=nowhere)
    assert "no issues" in checked
