"""The apply rules that a log selects, and the entries whose effect depends on them."""

from types import SimpleNamespace

import pytest

from etcd_pinwheel.protos.errors import PERMISSION_DENIED
from etcd_pinwheel.protos.etcdserverpb import NOSPACE, AlarmRequest
from etcd_pinwheel.server_stub.apply.requests import parse_request, publish_request, rules_marker
from etcd_pinwheel.server_stub.apply.rules import RulesMarker
from etcd_pinwheel.server_stub.mvcc.backend import RULES_KEY, Bucket
from etcd_pinwheel.server_stub.peers.headers import Identity, Program
from etcd_pinwheel.server_stub.services.rules_upgrade import RulesUpgrade, choose_marker
from tests.support.server_stub.machine import Machine, put

KEEP, USE_ETCD, USE_LEGACY, _ = RulesMarker
ETCD, OLD, NEW = Program((3, 7), False), Program((3, 7), True, True), Program((3, 7), True)


def publish(machine, publisher):
    """Apply the attributes of an etcd, of a 68782b6 member, or of this server with a marker."""
    if isinstance(publisher, RulesMarker):
        request = parse_request(publish_request(1, "a", (), publisher).SerializeToString())
    else:
        request = publish_request(1, "a", ())
        attributes = request.cluster_member_attr_set.member_attributes
        attributes.DiscardUnknownFields()
        attributes.MergeFromString(b"\xc0\x3e\x01" if publisher is OLD else b"")
    machine(cluster_member_attr_set=request.cluster_member_attr_set)


@pytest.mark.parametrize(
    ("log", "is_legacy", "were_ever_legacy"),
    [
        ([], False, False),
        ([ETCD, KEEP, USE_ETCD], False, False),
        ([OLD], True, True),
        ([OLD, KEEP, ETCD], True, True),
        ([OLD, USE_ETCD, KEEP], False, True),
        ([OLD, USE_ETCD, OLD], False, True),
        ([OLD, USE_ETCD, USE_LEGACY], True, True),
        ([USE_LEGACY], True, True),
    ],
)
def test_the_log_selects_the_rules_and_a_restart_keeps_them(log, is_legacy, were_ever_legacy):
    machine = Machine()
    machine(**put(b"k"))
    for publisher in log:
        publish(machine, publisher)
    for rules in (machine.applier.rules, Machine(machine.backend).applier.rules):
        assert (rules.is_legacy, rules.were_ever_legacy) == (is_legacy, were_ever_legacy)


def test_a_store_without_a_selection_is_legacy_unless_the_cluster_has_an_etcd():
    machine = Machine()
    machine(**put(b"k"))
    machine.backend.delete(Bucket.CLUSTER, RULES_KEY)
    machine.applier.reload()
    rules = machine.applier.rules
    assert rules.is_legacy
    rules.has_etcd = lambda: True
    assert (rules.is_legacy, rules.selects_legacy) == (False, True)


@pytest.mark.parametrize(
    ("selects_legacy", "others", "marker"),
    [
        (True, [], USE_ETCD),
        (True, [NEW, NEW], USE_ETCD),
        (True, [NEW, OLD], KEEP),
        (True, [NEW, None], KEEP),
        (True, [OLD, ETCD, None], USE_ETCD),
        (False, [NEW, NEW], KEEP),
        (False, [OLD, ETCD], KEEP),
        (False, [OLD, None], KEEP),
        (False, [OLD, NEW], USE_LEGACY),
    ],
)
def test_the_rules_follow_the_members(selects_legacy, others, marker):
    assert choose_marker(selects_legacy, others) is marker


@pytest.mark.parametrize(("joined", "markers"), [(NEW, [USE_ETCD]), (OLD, [])])
async def test_a_member_catches_up_before_it_switches_the_rules(joined, markers):
    others, proposed = [NEW], []

    async def barrier():
        others.append(joined)

    async def propose(request):
        proposed.append(rules_marker(request.cluster_member_attr_set.member_attributes))

    await RulesUpgrade(
        1,
        SimpleNamespace(name="a", advertise_client_urls=()),
        SimpleNamespace(selects_legacy=True),
        SimpleNamespace(other_programs=lambda: others),
        SimpleNamespace(propose=propose),
        SimpleNamespace(barrier=barrier),
    ).review()
    assert proposed == markers


def test_headers_distinguish_old_and_new_members():
    identity = Identity(1, 2, "3.7.4")
    assert Program.of(identity.of_request()) == Program.of(identity.of_response()) == NEW
    assert Program.of({"server": "etcd-pinwheel", "x-server-version": "3.7.4"}) == OLD
    assert Program.of({"x-server-version": "3.7.4"}) == ETCD


def alarm_of_a_user(machine):
    for name in ("root", "app"):
        machine(auth_user_add={"name": name, "options": {"no_password": True}})
    machine(auth_user_grant_role={"user": "root", "role": "root"})
    machine(auth_enable={})
    return {
        "header": {"username": "app", "auth_revision": machine.applier.auth.revision},
        "alarm": {"action": AlarmRequest.ACTIVATE, "alarm": NOSPACE, "memberID": 1},
    }


def test_an_alarm_in_the_name_of_any_user_is_raised():
    machine = Machine()
    machine(**alarm_of_a_user(machine))
    assert machine.applier.alarms.active == {NOSPACE}


def test_the_legacy_rules_reject_that_alarm():
    machine = Machine()
    publish(machine, OLD)
    assert machine.refusal(**alarm_of_a_user(machine)) is PERMISSION_DENIED
    assert not machine.applier.alarms.active


@pytest.mark.parametrize(("publisher", "active"), [(ETCD, {NOSPACE}), (OLD, set())])
def test_an_unknown_alarm_action_clears_only_under_the_legacy_rules(publisher, active):
    machine = Machine()
    publish(machine, publisher)
    for action in (AlarmRequest.ACTIVATE, 9):
        machine(alarm={"action": action, "alarm": NOSPACE, "memberID": 1})
    assert machine.applier.alarms.active == active
