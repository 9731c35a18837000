"""The guards of the console's canary actions and of Undo, when two people work at once."""

import json

import pytest

from etcd_pinwheel.client.recipes.configuration.masking import DOTS
from tests.support.console.served_console import ServedConsole
from tests.support.waiting import eventually

pytestmark = pytest.mark.process


def writable(cluster):
    return ServedConsole(cluster.endpoints, write=True)


class Operator:
    """A user of the console, next to a colleague who uses the library."""

    def __init__(self, served, etcd, app):
        self._served, self._etcd, self._thing = served, etcd, f"{app}/prod"
        self.colleague = etcd.releases(app, env="prod")
        self.colleague.publish({"size": 1})

    def view(self):
        """Wait until the view is up to date, and return it."""
        token, count = self.colleague.state().token, len(self.colleague.users())

        def current():
            view = self._served.ask(f"api/settings?thing={self._thing}")[1]["view"]
            return (view.get("token"), view.get("count")) == (token, count) and view

        return eventually(current)

    def act(self, action, **fields):
        fields = {"thing": self._thing, "based_on": self.view()["token"]} | fields
        return self._served.ask(f"api/settings/{action}", fields)[1]

    def publish(self, **fields):
        return self.act("publish", base=1, comment="x", changes={"size": ["number", "9"]}, **fields)

    def undo(self, result):
        action, fields = result["undo"]
        assert "based_on" in fields
        return self.act(action, **fields)

    def report(self, key, name, **fields):
        stored = {"instance": name, "releases": {self._thing: 1}, "source": "etcd", "trouble": ""}
        self._etcd.put(f"settings/{self._thing}/instances/{key}", json.dumps(stored | fields))


@pytest.fixture
def operator(shared, console_cluster, etcd, request):
    return Operator(shared(writable, console_cluster), etcd, request.node.name)


def test_undo_does_not_resume_a_canary_on_top_of_a_hotfix(operator):
    operator.colleague.start_trial({"size": 2}, labels={"zone": "a"}, percent=10)
    before = operator.colleague.trials()
    operator.undo(operator.act("end", release=2))
    assert operator.colleague.trials() == before

    ended = operator.act("end", release=2)
    operator.colleague.publish({"size": 3}, author="bob")
    assert operator.undo(ended) == {"cannot": ["settings.changed", 3, "bob", []]}
    assert operator.colleague.trials() == ()
    eventually(lambda: operator.view()["outcomes"].get("2", [""])[0] == "aborted")


def test_neither_publishing_nor_undo_ends_an_unseen_canary(operator):
    seen = operator.view()["token"]
    operator.colleague.start_trial({"size": 2})
    assert operator.publish(based_on=seen)["cannot"][-1] == [2]
    assert operator.act("import", based_on=seen, base=1, format="yaml", text="a: 1")["cannot"]

    published = operator.publish()
    operator.colleague.start_trial({"size": 4})
    assert operator.undo(published)["cannot"][-1] == [4]
    assert operator.colleague.current().number == 3


def test_a_canary_has_the_requested_size_or_does_not_start(operator):
    for key in range(3):
        operator.report(key, "host")
    assert operator.view()["canary_sizes"] == [3]
    assert operator.publish(count=1) == {"cannot": ["settings.other-size", 1, 3, 3]}
    assert len(operator.colleague.history()) == 1


def test_promoting_a_rejected_canary_must_be_forced(operator):
    operator.colleague.start_trial({"password": "s3cr3t-word"})
    operator.report(1, "web", trouble="'s3cr3t-word' is too short")
    assert operator.view()["title"][1] == ["settings.rejected", 2, 1, 1]
    key, reason = operator.act("promote", release=2)["cannot"]
    assert key == "settings.not-promoted"
    assert f"web reports: '{DOTS}' is too short" in reason
    assert operator.act("promote", release=2, force=1)["said"][0] == "settings.did-promote"


def test_a_promotion_names_the_canaries_that_it_ends_and_outdates(operator):
    for size in (2, 3, 4):
        operator.colleague.start_trial({"size": size})
    assert operator.act("promote", release=3)["said"][:3] == ["settings.did-promote", 3, [2]]
    assert operator.view()["trials"][0]["overwrites"] == ["size"]
    assert operator.act("promote", release=4)["cannot"][0] == "settings.not-promoted"


def test_an_outdated_canary_widens_only_by_force_or_undo(operator):
    operator.colleague.start_trial({"size": 2})
    operator.colleague.start_trial({"size": 1, "new": True}, percent=50)
    operator.colleague.promote(2)
    assert "cannot" in operator.act("widen", release=3, percent="75")
    operator.undo(operator.act("widen", release=3, percent="25"))
    assert operator.colleague.trials()[0].percent == 50
    operator.act("widen", release=3, percent="75", force=1)
    assert operator.colleague.trials()[0].percent == 75
