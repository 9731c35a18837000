"""The plans that exposed bugs which are now fixed. A plan's seed is the one that found it."""

from dataclasses import replace

import pytest

from tests.support.search.plan import App, Plan, PlannedFault, draw
from tests.support.search.properties import PROPERTIES, check
from tests.support.search.runner import run

TIMINGS = 40
"""Some bugs need a race or an unlucky choice of member, so each plan gets many seeds."""
PUBLISHED_LIMITS = {
    "silent_witness_delays_streams": "liveness.watch",  # a second hung member adds 1 s
}
"""The rule that one seed of a plan may break, as the default policy's page says."""

PLANS = {
    "stray_member_behind_dns": (
        "safety.cluster",
        Plan(
            169,
            access="dns",
            apps=(
                App("c2", start_seconds=15.2),
                App("c3"),
                App("c4"),
                App("c5"),
                App("c6"),
            ),
            faults=(PlannedFault("wipe", 2.8, 24.8, variant="stray"),),
        ),
    ),
    "stray_member_at_startup": (
        "safety.cluster",
        Plan(
            6666,
            apps=(
                App(
                    "c3",
                    interval_seconds=3.7,
                    start_seconds=11.0,
                    mix="writes",
                    retry="exactly_once",
                    zone=1,
                ),
            ),
            faults=(
                PlannedFault("black_hole", 5.4, 26.2, targets=(0, 1), variant="two_way"),
                PlannedFault("wipe", 9.9, 28.6, targets=(2,), variant="stray"),
            ),
        ),
    ),
    "login_hides_wrong_cluster": (
        "liveness.call",
        Plan(
            105,
            user="root",
            apps=(App("c3", is_new=True),),
            faults=(
                PlannedFault("wipe", 2.4, 18.5, targets=(2,), variant="stray"),
                PlannedFault("delay", 10.0, 13.1, variant="clients", amount=1.6),
            ),
        ),
    ),
    "restore_to_one_member": (
        "liveness.call",
        Plan(
            93,
            apps=(App("c3"),),
            faults=(PlannedFault("restore", 6.9, 11.0, targets=(1,), variant="plain", amount=1.2),),
        ),
    ),
    "one_address_partitioned_member": (
        "liveness.call",
        Plan(
            51,
            access="load_balancer",
            apps=(App("c2"),),
            faults=(PlannedFault("partition", 3.9, 15.9, variant="one_link"),),
        ),
    ),
    "one_address_hung_member": (
        "liveness.lease",
        Plan(
            13,
            access="load_balancer",
            apps=(App("c4", interval_seconds=6.3, recipes=("lease",)),),
            faults=(PlannedFault("pause", 7.6, 11.5, targets=(2,)),),
        ),
    ),
    "one_address_learner": (
        "liveness.call",
        Plan(
            261,
            access="load_balancer",
            apps=(App("c2", is_new=True, mix="writes"),),
            faults=(PlannedFault("add_member", 10.1, 12.6, variant="learner"),),
        ),
    ),
    "one_address_never_retries": (
        "liveness.call",
        Plan(
            19,
            access="dns",
            apps=(App("c2", interval_seconds=0.19, retry="at_least_once"),),
            faults=(
                PlannedFault("kill", 2.1, 16.5, targets=(1,)),
                PlannedFault("move_leader", 7.7, 27.1, targets=(1,), variant="drops"),
            ),
        ),
    ),
    "write_to_leaderless_member": (
        "liveness.call",
        Plan(
            2955,
            peer_latency_seconds=0.002,
            apps=(App("c5", interval_seconds=1.7, mix="writes"),),
            faults=(
                PlannedFault("partition", 2.9, 1.5, variant="inbound"),
                PlannedFault("partition", 11.2, 21.3, targets=(2,), variant="two_way"),
            ),
        ),
    ),
    "first_call_never_fails_over": (
        "liveness.call",
        Plan(
            158,
            apps=(App("c2", interval_seconds=2.4, is_new=True),),
            faults=(PlannedFault("partition", 2.4, 11.1, targets=(2,), variant="outbound"),),
        ),
    ),
    "exactly_once_on_slow_disks": (
        "regret.calls",
        Plan(
            1908,
            apps=(
                App(
                    "c1",
                    interval_seconds=0.18,
                    start_seconds=17.1,
                    retry="exactly_once",
                    view_timeout_seconds=8.0,
                ),
            ),
            faults=(
                PlannedFault(
                    "slow_disk", 11.9, 28.5, targets=(0, 1, 2), variant="slow", amount=1.9
                ),
            ),
        ),
    ),
    "slow_request_cut_short": (
        "regret.calls",
        Plan(
            213,
            peer_latency_seconds=0.03,
            apps=(App("c3", interval_seconds=5.0, mix="writes", retry="at_least_once", zone=2),),
            faults=(
                PlannedFault("slow_disk", 3.6, 25.6, targets=(0, 1, 2), variant="slow", amount=2.0),
            ),
        ),
    ),
    "held_writes_outlast_stall": (
        "liveness.call",
        Plan(
            62,
            size=1,
            apps=(App("c3", interval_seconds=0.47, mix="writes"),),
            faults=(
                PlannedFault("slow_disk", 2.9, 3.5, variant="slow", amount=0.36),
                PlannedFault("pause", 3.1, 26.2),
            ),
        ),
    ),
    "silent_witness_delays_streams": (
        "liveness.watch",
        Plan(
            59,
            # Several watchers, because each must choose both silent members
            apps=tuple(
                App(f"c{n}", interval_seconds=6.4, mix="writes", recipes=("watch",))
                for n in range(6)
            ),
            faults=(PlannedFault("black_hole", 9.1, 14.8, targets=(1, 2), variant="two_way"),),
        ),
    ),
    "one_slow_call_blinds_checks": (
        "recovery.detection",
        Plan(
            148,
            apps=(
                App("c1", recipes=("jobs",)),
                App("c5", idle_after_seconds=14.4, recipes=("watch", "jobs")),
            ),
            faults=(PlannedFault("delay", 8.1, 14.6, targets=(1,), variant="peers", amount=0.52),),
        ),
    ),
    "stream_checks_stay_backed_off": (
        "recovery.detection",
        Plan(
            128,
            access="zones",
            apps=(App("c4", recipes=("watch",)),),
            faults=(PlannedFault("delay", 11.6, 23.5, variant="peers", amount=0.12),),
        ),
    ),
    "slow_write_diverts_writes": (
        "recovery.leader",
        Plan(
            91,
            access="zones",
            apps=(App("c6", interval_seconds=0.24, mix="writes"),),
            faults=(PlannedFault("slow_disk", 10.5, 21.7, variant="slow", amount=1.1),),
        ),
    ),
    "streams_delay_graceful_stop": (
        "liveness.stop",
        Plan(
            227,
            apps=(App("c6", recipes=("lease",)),),
            faults=(PlannedFault("rolling_restart", 3.6, 20.2, targets=(1,)),),
        ),
    ),
    "move_leader_retry_is_dropped": (
        "liveness.maintenance",
        Plan(
            701,
            peer_latency_seconds=0.03,
            apps=(App("c1", interval_seconds=0.22, mix="writes"),),
            faults=(PlannedFault("move_leader", 5.2, 17.1, targets=(2,), variant="drops"),),
        ),
    ),
    "timer_outlives_close": (
        "safety.leak",
        Plan(
            87,
            apps=(App("c3", is_new=True),),
            faults=(PlannedFault("black_hole", 5.8, 28.7, targets=(1,), variant="outbound"),),
        ),
    ),
    "deadline_timer_outlives_connection": (
        "safety.leak",
        Plan(
            354,
            peer_latency_seconds=0.03,
            apps=(App("c6", interval_seconds=0.19, recipes=("watch",)),),
            faults=(PlannedFault("pause_clients", 6.9, 17.4), PlannedFault("kill", 9.2, 20.2)),
        ),
    ),
    "calls_keep_a_stale_check_interval": (
        "recovery.detection",
        Plan(
            582,
            access="zones",
            apps=(
                App("c3", interval_seconds=0.47, mix="writes"),
                App("c5", interval_seconds=0.35, start_seconds=7.3, zone=1, recipes=("watch",)),
                App("c6", interval_seconds=2.0, zone=1),
            ),
            faults=(
                PlannedFault("delay", 7.1, 4.5, targets=(1,), variant="peers", amount=0.25),
                PlannedFault("move_leader", 8.2, 23.9, targets=(1,), variant="drops"),
                PlannedFault(
                    "slow_disk", 9.6, 13.0, targets=(1, 2), variant="stalled", amount=0.39
                ),
            ),
        ),
    ),
    "bulky_writes_return_to_a_slow_link": (
        "liveness.call",
        Plan(
            749,
            access="dns",
            apps=(App("c6", interval_seconds=1.1, mix="writes", large_bytes=310000),),
            faults=(PlannedFault("bandwidth", 4.3, 20.4, variant="clients", amount=34000.0),),
        ),
    ),
    "checks_miss_a_narrow_peer_link": (
        "liveness.call",
        Plan(
            36521,
            access="load_balancer",
            apps=(
                App(
                    "c2",
                    interval_seconds=5.0,
                    mix="writes",
                    large_bytes=200000,
                    retry="exactly_once",
                    view_timeout_seconds=3.0,
                    recipes=("watch",),
                ),
            ),
            faults=(
                PlannedFault("bandwidth", 9.6, 22.2, targets=(2,), variant="peers", amount=60000.0),
            ),
        ),
    ),
    "prompt_holder_releases_again_after_close": (
        "safety.close",
        Plan(
            4,
            size=1,
            apps=(App("c1", 0.1, closes_early=True, closes_leaders=True, closes_holders=True),),
            faults=(PlannedFault("pause", 4.0, 10.0),),
        ),
    ),
}


@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", PLANS)
def test_shrunk_plan_breaks_no_rule(name):
    rule, plan = PLANS[name]
    properties = [each for each in PROPERTIES if each != "regret" or rule.startswith(each)]
    excused = PUBLISHED_LIMITS.get(name)
    for seed in range(plan.seed, plan.seed + TIMINGS):
        violations = check(run(replace(plan, seed=seed)), properties)
        assert not [str(each) for each in violations if each.rule != excused], seed
        if violations:
            excused = None


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(3000029, id="every_stalled_attempt_causes_a_check"),
        pytest.param(6214015, id="late_release_gets_its_time_twice"),
        pytest.param(6214024, id="busy_members_delay_a_sync_by_its_interval"),
        pytest.param(20661, id="reconnect_aborts_slow_writes"),
        pytest.param(21628, id="lone_member_sets_the_write_baseline"),
        pytest.param(21638, id="overtaken_check_slows_the_search"),
        pytest.param(34010, id="election_cancels_a_watch_with_a_new_token"),
        pytest.param(36049, id="twin_keeps_its_quorum_longer"),
        pytest.param(36823, id="candidates_avoid_every_member"),
        pytest.param(36926, id="cluster_id_check_costs_a_round_trip"),
        pytest.param(38199, id="missing_token_ends_the_leader_lookup"),
        pytest.param(38308, id="retries_stay_in_a_leaderless_zone"),
        pytest.param(44114, id="bulky_duplicates_fill_the_peer_links"),
        pytest.param(44131, id="later_outage_hides_wrong_cluster"),
        pytest.param(45201, id="unused_stream_keeps_the_leader_silent"),
        pytest.param(45330, id="failed_race_stops_bulky_retries"),
        pytest.param(45975, id="killed_member_applies_its_queue"),
        pytest.param(46081, id="new_connections_multiply_a_bulky_write"),
        pytest.param(46337, id="login_waits_for_an_ejected_member"),
        pytest.param(49118, id="replacement_connection_hangs"),
        pytest.param(50022, id="streams_gather_on_a_slow_member"),
        pytest.param(52581, id="restore_between_two_samples"),
        pytest.param(52882, id="expiring_calls_cut_every_login_short"),
        pytest.param(54075, id="password_rotation_before_narrow_peer_links"),
        pytest.param(54113, id="endpoint_arrives_at_the_deadline"),
        pytest.param(54196, id="old_token_hangs_the_cluster_id_check"),
        pytest.param(57181, id="response_has_the_size_of_its_request"),
        pytest.param(70099, id="slow_probe_restores_a_member"),
        pytest.param(71087, id="rejections_void_checks_and_views_split_streams"),
        pytest.param(82063, id="lost_connection_hides_wrong_cluster"),
        pytest.param(82122, id="idle_streams_reopen_elsewhere"),
        pytest.param(83417, id="interceptor_raises_while_a_registration_ends"),
        pytest.param(85330, id="lone_connected_member_sets_the_write_baseline"),
        pytest.param(85476, id="restore_keeps_a_registrations_lease_but_not_its_key"),
        pytest.param(88058, id="gateway_header_doubles_the_login_on_slow_disks"),
        pytest.param(89292, id="rejected_gateway_header_passes_for_a_quorum"),
        pytest.param(89297, id="gateway_header_doubles_the_login_on_slow_links"),
        pytest.param(89600, id="outage_between_token_rejections_ends_a_watch"),
        pytest.param(3100154, id="pinned_retries_flood_a_proxy"),
        pytest.param(3100160, id="nack_continues_in_the_background"),
        pytest.param(3100755, id="leaderless_member_spins_on_a_read"),
        pytest.param(3100828, id="goaway_cuts_the_search_for_newer_data"),
        pytest.param(4000017, id="rival_wins_after_the_main_stream_has_ended"),
        pytest.param(4000018, id="error_pages_refill_the_budget"),
        pytest.param(4214120, id="writes_poll_a_leaderless_cluster_after_a_stall"),
        pytest.param(5000007, id="logins_of_an_excluded_endpoint_starve_the_others"),
        pytest.param(5000019, id="short_connections_hide_a_hanging_token"),
        pytest.param(5000335, id="late_renewals_in_a_row_look_prompt"),
        pytest.param(6000002, id="interceptor_raises_while_a_leader_task_resigns"),
        pytest.param(6000003, id="campaign_sleeps_through_close"),
    ],
)
def test_whole_plan_breaks_no_rule(seed):
    assert not [str(each) for each in check(run(draw(seed)), PROPERTIES)]
