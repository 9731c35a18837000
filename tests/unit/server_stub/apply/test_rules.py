"""The apply rules that a log selects, and the entries whose effect depends on them."""

import pytest

from etcd_pinwheel.protos.errors import PERMISSION_DENIED
from etcd_pinwheel.protos.etcdserverpb import NOSPACE, AlarmRequest
from etcd_pinwheel.server_stub.apply.requests import publish_request
from etcd_pinwheel.server_stub.mvcc.backend import RULES_KEY, Bucket
from etcd_pinwheel.server_stub.peers.headers import Identity, is_too_old
from tests.support.server_stub.machine import Machine, put

# The hidden fields in published attributes. Stored logs contain these bytes.
ETCD = b""
OLD = b"\xc0\x3e\x01"
KEEP, USE_ETCD, USE_LEGACY = (OLD + b"\xca\x3e\x01" + bytes([marker]) for marker in (1, 2, 3))
NEW = "this server"


def publish(machine, publisher):
    """Apply the attributes of this server, or attributes with the given hidden fields."""
    request = publish_request(1, "a", ())
    if publisher is not NEW:
        attributes = request.cluster_member_attr_set.member_attributes
        attributes.DiscardUnknownFields()
        attributes.MergeFromString(publisher)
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
        ([NEW], False, False),
        ([OLD, NEW], False, True),
        ([USE_LEGACY, NEW], False, True),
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
    assert not rules.is_legacy


def test_this_server_announces_etcds_rules():
    """Releases 1.0 and 1.1 read the header, and take a member without it for a legacy one."""
    identity = Identity(1, 2, "3.7.4")
    for headers in (identity.of_request(), identity.of_response()):
        assert "x-pinwheel-rules" in headers
        assert not is_too_old(headers)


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
