"""The limits, refusals, history and tokens of ``pinwheel settings`` for canaries."""

import json

import pytest

from etcd_pinwheel.client.sync.recipes.release_reports import AudienceSearch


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
        fields |= {"source": "etcd", "trouble": "'s3cr3t-word' is invalid" if rejected else ""}
        etcd_client.put(f"settings/shop/default/instances/{zone}", json.dumps(fields))

    return put


def test_widening_keeps_the_limits_that_are_not_passed(settings):
    assert "on 60% of the instances with zone=a." in settings("widen shop 2 --percent 60").out
    assert "on 60% of the instances with zone=b." in settings("widen shop 2 --label zone=b").out
    assert "on 60% of all instances." in settings("widen shop 2 --no-labels").out
    assert "pass --no-labels --percent 100" in settings("widen shop 2").err
    assert settings("widen shop 2 --no-labels --label zone=a").code == 128


@pytest.mark.parametrize("verb", ["trial shop a.json", "widen shop 2 --percent 100"])
def test_a_canary_counts_its_instances_and_must_select_one(
    settings, releases, report, verb, logged
):
    report("a")
    report("b")
    token = releases.state().token
    for flags in ("", "--dry-run", "-w json"):
        done = settings(f"{verb} --label zoen=a {flags}")
        assert (done.code, done.out) == (1, "")
        assert "0 of 2 instances; check its labels and percentage, or pass --force" in done.err
    assert "It selects 1 of 2 instances." in settings(f"{verb} --label zone=a --dry-run").out
    assert "selects 1 of 2" in settings(f"{verb} --label zone=a --dry-run -w json").err
    assert (releases.state().token, len(releases.history())) == (token, 2)

    reach = settings(f"{verb} --label zone=a -w json").json["reach"]
    assert (reach["selected"], reach["total"], reach["unknown"]) == (1, 2, "")
    forced = settings(f"{verb} --label zoen=a --force")
    assert "It selects 0 of 2 instances." in forced.out
    assert not [each for each in logged if each["event"] == "settings_doubtful"]


def test_the_instances_are_counted_once_for_the_final_state(
    settings, releases, report, monkeypatch
):
    report("a")
    search, calls = AudienceSearch.run, []

    def search_and_interfere(self, pointer):
        calls.append(releases.publish({"size": 4}))
        return search(self, pointer)

    monkeypatch.setattr(AudienceSearch, "run", search_and_interfere)
    assert settings("trial shop a.json").out.startswith("Release 4 is a canary")
    assert len(calls) == 1


def test_the_checks_cover_the_instances_that_are_visible(settings, report, etcd_client):
    report("b")
    etcd_client.put("settings/cart/default/instances/1", "not a report")
    for command in ("trial shop a.json --label zone=typo", "promote shop 2"):
        done = settings(command)
        assert (done.code, "(0 of 1 known;" in done.err) == (1, True)
    assert "Others may have rejected it: the report" in settings("promote shop 2 --force").out


def test_a_promoted_canary_is_neither_aborted_nor_overwritten(settings):
    settings("trial shop a.json")
    assert settings("promote shop 2").out.endswith("\n~ size: 1 -> 2\n")
    aborted, promoted = settings("end-trial shop 2"), settings("promote shop 3")
    assert (aborted.code, promoted.code) == (1, 1)
    assert "use rollback with release 1" in aborted.err
    assert "started: size; start a new canary" in promoted.err


def test_a_refusal_masks_the_error_of_an_instance(settings, releases, report):
    releases.start_trial({"password": "s3cr3t-word"})
    report("a", rejected={"shop/default": 3})
    assert "s3cr3t" not in settings("promote shop 3").err
    assert "web-a reports: 's3cr3t-word'" in settings("promote shop 3 --show-secrets").err


def test_the_history_fits_a_terminal(settings, releases):
    labels = {"zone": "a", "region": "eu-central-1"}
    releases.start_trial({}, labels=labels, percent=50, author="deploy-bot@ci")
    releases.promote(releases.start_trial({}, author="ann").number, author="ann")
    releases.start_trial({}, labels=labels, percent=50, author="ann", comment="For the sale")
    assert max(map(len, settings("history shop").out.splitlines())) <= 80


def test_a_rejected_canary_is_promoted_only_by_force(settings, releases, report):
    settings("widen shop 2 --percent 100")
    report("a", rejected={"shop/default": 2})
    for flags in ("", "--dry-run"):
        done = settings(f"promote shop 2 {flags}")
        assert (done.code, releases.current().number) == (1, 1)
        assert "rejected by 1 of 1 selected instances: web-a; web-a reports: " in done.err
        assert "(--force)" in done.err
    forced = settings("promote shop 2 --force").out
    assert forced.startswith("Release 2 is active.\nIts canary selected 1 of 1 instances.\n")


def test_an_aborted_canary_can_only_be_resumed(settings):
    settings("end-trial shop 2 --author ann")
    for command in ("widen shop 2 --percent 60 --force", "promote shop 2 --force"):
        assert "not a running canary (ann aborted it)" in settings(command).err
    assert "| aborted |" in settings("history shop").out
    assert (
        "on 50% of the instances with zone=a." in settings("resume-trial shop 2 --author bob").out
    )
    settings("promote shop 2 --author eve")
    events = [line.partition(" on ")[0] for line in settings("history shop").out.splitlines()[-3:]]
    assert events == [
        f"Canary 2 was {each}" for each in ("promoted by eve", "resumed by bob", "aborted by ann")
    ]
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
