"""The limits, refusals, history and tokens of ``pinwheel settings`` for canaries."""

import json

import pytest

from etcd_pinwheel.cli.tools.settings.checks import CheckedReleases


@pytest.fixture
def releases(etcd_client):
    """Release 1 is active, and release 2 is a canary on half of zone a."""
    releases = etcd_client.releases("shop")
    releases.publish({"size": 1})
    releases.start_trial({"size": 2}, labels={"zone": "a"}, percent=50)
    etcd_client.releases("shop", env="test").publish({"size": 9})
    return releases


@pytest.fixture
def settings(pinwheel, releases, tmp_path, monkeypatch):
    (tmp_path / "a.json").write_text('{"size": 3}')
    monkeypatch.chdir(tmp_path)
    return lambda command: pinwheel("settings", *command.split())


@pytest.fixture
def report(etcd_client):
    def put(zone, rejected=None):
        fields = {"instance": f"web-{zone}", "labels": {"zone": zone}, "rejected": rejected or {}}
        fields |= {"releases": {"shop/default": 1}, "layers": ["shop/default"]}
        fields |= {"source": "etcd", "trouble": "invalid" if rejected else ""}
        etcd_client.put(f"settings/shop/default/instances/{zone}", json.dumps(fields))

    return put


def test_widening_keeps_the_limits_that_are_not_passed(settings):
    assert "on 60% of the instances with zone=a." in settings("widen shop 2 --percent 60").out
    assert "on 60% of the instances with zone=b." in settings("widen shop 2 --label zone=b").out
    assert "on 60% of all instances." in settings("widen shop 2 --no-labels").out
    assert "pass --no-labels --percent 100" in settings("widen shop 2").err
    assert settings("widen shop 2 --no-labels --label zone=a").code == 128


@pytest.mark.parametrize("verb", ["trial shop a.json", "widen shop 2 --percent 100"])
def test_a_canary_counts_its_instances_and_must_select_one(settings, releases, report, verb):
    report("a")
    report("b")
    token = releases.state().token
    for flags in ("", "--dry-run", "-w json"):
        done = settings(f"{verb} --label zoen=a {flags}")
        assert (done.code, done.out) == (1, "")
        assert (
            "selects 0 of 2 instances; check --label, raise --percent, or pass --force" in done.err
        )
    assert "It selects 1 of 2 instances." in settings(f"{verb} --label zone=a --dry-run").out
    assert "selects 1 of 2" in settings(f"{verb} --label zone=a --dry-run -w json").err
    assert (releases.state().token, len(releases.history())) == (token, 2)

    reach = settings(f"{verb} --label zone=a -w json").json["reach"]
    assert (reach["selected"], reach["total"], reach["unknown"]) == (1, 2, "")
    assert "It selects 0 of 2 instances." in settings(f"{verb} --label zoen=a --force").out


def test_a_concurrent_change_repeats_the_count(settings, releases, monkeypatch):
    count, numbers = CheckedReleases.reach, []

    def count_and_interfere(self, *arguments, **limits):
        reach = count(self, *arguments, **limits)
        if not numbers:
            releases.publish({"size": 4})
        numbers.append(releases.current().number)
        return reach

    monkeypatch.setattr(CheckedReleases, "reach", count_and_interfere)
    assert settings("trial shop a.json").out.startswith("Release 4 is a canary")
    assert numbers == [3, 3]


def test_a_rejected_canary_is_promoted_only_by_force(settings, releases, report):
    settings("widen shop 2 --percent 100")
    report("a", rejected={"shop/default": 2})
    for flags in ("", "--dry-run"):
        done = settings(f"promote shop 2 {flags}")
        assert (done.code, releases.current().number) == (1, 1)
        assert "1 of 1 selected instances rejected release 2: web-a;" in done.err
        assert "pass --force" in done.err
    assert settings("promote shop 2 --force").out == "Release 2 is active.\n"


def test_an_aborted_canary_can_only_be_resumed(settings):
    settings("end-trial shop 2 --author ann")
    for command in ("widen shop 2 --percent 60 --force", "promote shop 2 --force"):
        assert "not a running canary (ann aborted it)" in settings(command).err
    assert "| canary, aborted |" in settings("history shop").out
    assert (
        "on 50% of the instances with zone=a." in settings("resume-trial shop 2 --author bob").out
    )
    settings("promote shop 2 --author eve")
    rows = [line.split("|") for line in settings("history shop").out.splitlines() if "| 2" in line]
    events = [(row[2].strip(), row[4].strip()) for row in rows[:3]]
    assert events == [("promoted", "eve"), ("resumed", "bob"), ("aborted", "ann")]
    newest = settings("history shop -w json").json[0]
    assert (newest["state"], newest["events"][-1]["action"]) == ("in force", "promoted")


@pytest.mark.parametrize(
    "command",
    [
        "publish shop a.json",
        "copy shop --from test --to default",
        "rollback shop 1",
        "trial shop a.json",
        "widen shop 2 --percent 70",
        "promote shop 2",
        "end-trial shop 2",
        "resume-trial shop 3",
    ],
)
def test_every_change_takes_a_number_or_a_token(settings, releases, command):
    stale = settings("state shop -w json").json["token"]
    releases.end_trial(releases.start_trial({"size": 4}).number)
    token = releases.state().token
    assert settings("state shop").out.endswith(f"zone=a.\nToken: {token}\n")
    assert f"is not in the state {stale}" in settings(f"{command} --based-on {stale}").err
    assert "is 1, not 7" in settings(f"{command} --based-on 7").err
    assert "'pinwheel settings state'; got 'x'" in settings(f"{command} --based-on x").err
    done = settings(f"{command} --based-on {token} -w json").json
    assert done["token"] == releases.state().token != token
