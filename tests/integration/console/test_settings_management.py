"""The guards of the routes that create, import and copy settings, without the page's help."""

import pytest
from pydantic import BaseModel, Field

from etcd_pinwheel import Client
from etcd_pinwheel.client.config import EXACTLY_ONCE_PREFIX
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.console.served_console import ServedConsole

pytestmark = pytest.mark.process


class Pool(BaseModel):
    size: int = Field(1, le=100)


def with_a_model(cluster):
    return ServedConsole(cluster.endpoints, write=True, models={"pool": Pool})


@pytest.fixture
def served(shared, console_cluster):
    return shared(with_a_model, console_cluster)


def post(served, route, **fields):
    return served.ask(f"api/settings/{route}", {"format": "yaml", **fields})[1]


def test_creating_never_replaces_a_release_or_a_canary(served, etcd):
    active, canary = (etcd.releases("taken", env=env) for env in ("prod", "staging"))
    active.publish({"a": 1})
    canary.start_trial({"a": 2})
    for env in ("prod", "staging"):
        rejected = post(served, "create", kind="environment", app="taken", env=env, text="a: 3")
        assert rejected == {"cannot": ["manage.env-exists", "taken", env]}
    assert (len(active.history()), len(canary.history()), len(canary.trials())) == (1, 1, 1)


def test_the_model_is_enforced_without_a_preview(served, etcd):
    etcd.releases("pool", env="staging").publish({"size": 500})
    target = {
        "thing": "pool/prod",
        "base": 0,
        "based_on": etcd.releases("pool", env="prod").state().token,
    }
    for rejected in (
        post(
            served, "create", kind="environment", app="pool", env="prod", text="size: 500", **target
        ),
        post(served, "import", text="size: 500", **target),
        post(served, "copy", source="staging", release=1, **target),
    ):
        assert "less than or equal to 100" in rejected["cannot"][1]
    assert etcd.releases("pool", env="prod").history() == ()


@pytest.mark.parametrize("release", [0, 7])
def test_a_missing_release_is_not_copied_as_an_empty_one(served, etcd, release):
    rejected = post(served, "copy", thing="gone/prod", source="staging", release=release, base=0)
    assert "cannot" in rejected
    assert etcd.releases("gone", env="prod").history() == ()


def test_a_merge_that_outgrows_a_release_is_reported_in_the_preview(served, etcd):
    etcd.releases("large").publish({"a": "x" * 600_000})
    upload = {"thing": "large/default", "format": "json", "text": f'{{"b": "{"x" * 600_000}"}}'}
    assert (
        post(served, "import-preview", mode="merge", **upload)["problem"][0] == "manage.unstorable"
    )


def test_etcd_permissions_apply():
    tokens = {}
    with LocalMember() as member:
        with Client(member.endpoint) as etcd:
            for env in ("default", "dev", "prod", "staging"):
                tokens[env] = etcd.releases("shop", env=env).publish({env: 1}).token
            for name in ("root", "ann", "bob"):
                etcd.auth.add_user(name, "secret")
                etcd.auth.add_role(name)
                etcd.auth.grant_role(name, name)
            etcd.auth.grant_permission("ann", "settings/shop/staging/", prefix=True)
            etcd.auth.grant_permission("ann", "settings/shop/prod/", prefix=True, write=False)
            etcd.auth.grant_permission("ann", EXACTLY_ONCE_PREFIX, prefix=True)
            etcd.auth.grant_permission("bob", "settings/shop/", prefix=True)
            etcd.auth.enable()
        login = {"config": {"username": "ann", "password": "secret"}}
        models = {"shop": Pool}
        draft = {"thing": "shop/staging", "base": 1, "changes": {}}
        for user, missing in [
            ("ann", ["manage.no-parent", "settings/shop/default/"]),
            ("bob", ["manage.no-markers", EXACTLY_ONCE_PREFIX]),
        ]:
            client = {"config": {"username": user, "password": "secret"}}
            with ServedConsole(member.endpoint, client=client, write=True, models=models) as served:
                assert post(served, "preview", **draft)["remarks"][-1]["text"] == missing
                assert served.ask("api/services")[1]["view"]["title"] == [["services.no-access"]]
        with ServedConsole(member.endpoint, client=login, write=True) as served:
            _, compared = served.ask("api/settings/compare?thing=shop/staging&with=prod")
            assert [row["path"] for row in compared["rows"]] == ["prod", "staging"]
            assert compared["hidden"] == ["shop/default"]
            _, denied = served.ask("api/settings/compare?thing=shop/staging&with=dev")
            assert denied["problem"] == ["manage.no-read", "settings/shop/dev/"]
            assert served.ask("api/settings/export?thing=shop/dev&release=1")[0] == 403

            to_prod = {"thing": "shop/prod", "source": "staging", "release": 1, "base": 1}
            to_prod["based_on"] = tokens["prod"]
            problem = post(served, "copy-preview", **to_prod)["problem"]
            assert problem == ["manage.no-write", "settings/shop/prod/"]
            assert post(served, "copy", **to_prod)["trouble"]["kind"] == "denied"
            to_staging = to_prod | {"thing": "shop/staging", "source": "prod"}
            to_staging["based_on"] = tokens["staging"]
            assert post(served, "copy", **to_staging)["said"][:2] == ["manage.published", 2]
