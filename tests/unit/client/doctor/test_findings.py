"""Each finding of the doctor, from observations as data."""

from dataclasses import replace

import pytest

from etcd_pinwheel import Config
from etcd_pinwheel.client.channel.failure_reason import ConnectCause
from etcd_pinwheel.client.doctor import client_settings, health, reaching
from etcd_pinwheel.client.doctor.findings import Severity, by_severity
from etcd_pinwheel.client.doctor.observations import EndpointFacts, RequestCause
from etcd_pinwheel.client.operations.maintenance import Alarm, AlarmType, DowngradeInfo, HashKV
from etcd_pinwheel.client.results import Header
from tests.support.client.observed import MIB, endpoint, member, seen, silent


def findings(observations, config=None):
    config = config or Config()
    return by_severity(
        [
            *reaching.judge(observations),
            *health.judge(observations),
            *client_settings.judge(config, observations),
        ]
    )


def only(observations, config=None):
    """Return the only finding, as its severity and text."""
    (found,) = findings(observations, config)
    return found.severity, " ".join((found.what, found.why, found.advice))


def test_a_healthy_cluster():
    assert findings(seen()) == []


@pytest.mark.parametrize(
    ("cause", "advice"),
    [
        (ConnectCause.REFUSED, "Nothing is listening"),
        (ConnectCause.NO_RESPONSE, "a firewall is dropping packets"),
        (ConnectCause.NO_ROUTE, "network route"),
        (ConnectCause.HUNG, "The member is hung"),
        (ConnectCause.CERTIFICATE_NAME, "set server_name"),
        (ConnectCause.CERTIFICATE_EXPIRED, "Renew"),
        (ConnectCause.CERTIFICATE_UNTRUSTED, "--cacert"),
        (ConnectCause.CLOSED, "check its backends"),
        (ConnectCause.UNRESOLVED, "Correct the hostname"),
        (ConnectCause.NOT_HTTP2, "Another service is listening"),
        (RequestCause.TIMED_OUT, "--command-timeout"),
        (ConnectCause.PROXY, "the proxy setting"),
        (None, "the member's log"),
    ],
)
def test_the_cause_selects_the_advice_whatever_the_message_says(cause, advice):
    message = "refused-expired.example: Deadline Exceeded"
    severity, text = only(seen(silent(1, message, cause), members=0))
    assert severity is Severity.PROBLEM
    assert text.startswith(f"10.0.0.1:2379 cannot be reached. {message}")
    assert advice in text


def test_a_wrong_scheme_is_not_a_member_failure():
    wrong = silent(3, "the server speaks TLS: use https://", ConnectCause.TLS_REQUIRED)
    severity, text = only(seen(endpoint(1), endpoint(2), wrong))
    assert severity is Severity.PROBLEM
    assert "Use https://10.0.0.3:2379" in text


@pytest.mark.parametrize("leader", [0, 1], ids=["noticed", "not noticed yet"])
def test_no_membership_change_is_advised_without_a_quorum(leader):
    members = [member(1), member(2), member(3, name="", client_urls=())]
    found = findings(seen(endpoint(1, leader=leader), silent(2), members=members))
    advice = " ".join(each.advice for each in found)
    assert "cannot change without a quorum" in advice
    assert "replace" not in advice
    assert "remove" not in advice


def test_a_failed_login_is_reported_if_there_is_a_leader():
    _, text = only(seen(silent(1, "no token", RequestCause.LOGIN_FAILED), members=0))
    assert text.startswith("10.0.0.1:2379 responds, but logging in failed. no token")


def test_a_peer_port():
    peer = endpoint(3, url="http://10.0.0.3:2380")
    _, text = only(seen(endpoint(1), endpoint(2), peer))
    assert "10.0.0.3:2380 is a peer address" in text


def test_different_clusters():
    severity, text = only(seen(endpoint(1), endpoint(2, cluster=7)))
    assert severity is Severity.PROBLEM
    assert "10.0.0.1:2379; 10.0.0.2:2379" in text


def test_members_that_the_endpoints_lack():
    severity, text = only(seen(endpoint(1)))
    assert severity is Severity.WARNING
    assert "do not include m2 and m3" in text
    assert "Add 10.0.0.2:2379,10.0.0.3:2379" in text


def test_an_advertised_url_that_cannot_be_reached():
    members = [member(1, client_urls=("http://etcd-0:2379",)), member(2), member(3)]
    unreachable = {"http://etcd-0:2379": "Name or service not known"}
    severity, text = only(seen(members=members, unreachable=unreachable))
    assert severity is Severity.WARNING
    assert "m1 advertises http://etcd-0:2379, which cannot be reached" in text


@pytest.mark.parametrize("host", ["0.0.0.0", "[::]"])
@pytest.mark.parametrize("own", ["10.0.0.1", "127.0.0.1"])
def test_an_advertised_wildcard_address(host, own):
    members = [member(1, client_urls=(f"http://{host}:2379",)), member(2), member(3)]
    first = endpoint(1, url=f"http://{own}:2379")
    severity, text = only(seen(first, endpoint(2), endpoint(3), members=members))
    assert severity is Severity.WARNING
    assert f"m1 advertises http://{host}:2379, a wildcard address" in text


def test_an_advertised_url_that_leads_elsewhere():
    unusable = {"http://10.0.0.2:2379": "The URL belongs to another cluster"}
    severity, text = only(seen(unusable=unusable))
    assert severity is Severity.WARNING
    assert "m2 advertises http://10.0.0.2:2379, which clients cannot use. The URL belongs" in text


@pytest.mark.parametrize("host", ["localhost", "127.0.0.2", "[::1]"])
def test_an_advertised_localhost(host):
    members = [member(1, client_urls=(f"http://{host}:2379",)), member(2), member(3)]
    _, text = only(seen(members=members))
    assert f"m1 advertises http://{host}:2379, a loopback address" in text
    local = endpoint(1, url="http://127.0.0.1:2379")
    assert findings(seen(local, endpoint(2), endpoint(3), members=members)) == []


def test_clocks():
    ends = [endpoint(n, clock_ahead_seconds=ahead) for n, ahead in ((1, 0.4), (2, -0.4), (3, 9.0))]
    assert "The clocks differ: 10.0.0.3:2379 is 9 s ahead" in only(seen(*ends))[1]
    ends = [endpoint(n, clock_ahead_seconds=-60.0) for n in (1, 2, 3)]
    assert "This machine's clock differs" in only(seen(*ends))[1]


@pytest.mark.parametrize(("days", "left"), [(9.6, "10 days"), (0.5, "12 hours"), (-1, "0 hours")])
def test_a_certificate_that_expires_soon(days, left):
    soon = endpoint(3, certificate_days=days)
    severity, text = only(seen(endpoint(1, certificate_days=300), endpoint(2), soon))
    assert severity is Severity.WARNING
    assert f"The certificate of 10.0.0.3:2379 expires in {left}" in text


def test_a_certificate_of_the_client_that_expires_soon():
    _, text = only(seen(own_certificate_days=3))
    assert text.startswith("This client's certificate expires in 3 days.")


def test_high_latency():
    _, text = only(seen(endpoint(1), endpoint(2), endpoint(3, seconds=0.3)))
    assert "10.0.0.3:2379 takes 300 ms" in text


def test_no_leader():
    found = findings(seen(endpoint(1, leader=0), silent(2), silent(3)))
    texts = [f"{each.what} {each.why}" for each in found]
    assert any(text.startswith("There is no leader.") for text in texts)
    assert any("1 of 3 voters are left, and 2 are needed for writes." in text for text in texts)


def test_a_member_that_is_partitioned():
    _, text = only(seen(endpoint(1), endpoint(2), endpoint(3, leader=0)))
    assert text.startswith("10.0.0.3:2379 has no leader; others do.")


def test_a_cluster_without_failure_tolerance_is_reported():
    unreachable, down = findings(seen(endpoint(1), endpoint(2), silent(3)))
    assert unreachable.what == "10.0.0.3:2379 cannot be reached."
    assert down.what == "m3 is down or unreachable."
    assert "one more failure stops them" in down.why


def test_numbers_of_voters():
    assert only(seen(endpoint(1), members=1))[0] is Severity.NOTE
    four = [endpoint(number) for number in range(1, 5)]
    assert (
        "4 voters, an even number. They tolerate no more failures than 3"
        in only(seen(*four, members=4))[1]
    )


def test_a_member_that_was_never_started():
    members = [member(1), member(2), member(3, name="", client_urls=())]
    severity, text = only(seen(endpoint(1), endpoint(2), members=members))
    assert severity is Severity.PROBLEM
    assert "http://10.0.0.3:2380 was added but never started" in text


def test_learners():
    members = [member(1), member(2), member(3), member(4, learner=True)]
    ends = [endpoint(1), endpoint(2), endpoint(3), endpoint(4, learner=True)]
    severity, text = only(seen(*ends, members=members))
    assert severity is Severity.NOTE
    assert text.startswith("m4: a learner")


def test_versions():
    _, text = only(seen(endpoint(1), endpoint(2), endpoint(3, version="3.5.21")))
    assert "10.0.0.1:2379 3.6.1, 10.0.0.2:2379 3.6.1 and 10.0.0.3:2379 3.5.21" in text


def test_a_downgrade_explains_different_versions():
    downgrade = DowngradeInfo(enabled=True, target_version="3.5.0")
    versions = [(1, "3.6.1"), (2, "3.6.1"), (3, "3.5.21")]
    ends = [endpoint(number, version=version, downgrade=downgrade) for number, version in versions]
    severity, text = only(seen(*ends))
    assert severity is Severity.NOTE
    assert text.startswith("The cluster is being downgraded to 3.5.0.")
    assert "pinwheel downgrade cancel" in text


def test_alarms():
    alarms = [Alarm(2, AlarmType.NOSPACE), Alarm(3, AlarmType.CORRUPT)]
    ends = [endpoint(number, db_size_quota_bytes=0) for number in (1, 2, 3)]
    full, corrupt = findings(seen(*ends, alarms=alarms))
    assert full.what.startswith("m2 has no space left")
    assert corrupt.what == "The data of m3 is corrupt."


def test_an_alarm_that_outlives_its_cause():
    _, text = only(seen(alarms=[Alarm(2, AlarmType.NOSPACE)]))
    assert text.startswith("m2 has space again")
    assert text.endswith("pinwheel alarm disarm.")


def test_space():
    full = endpoint(3, db_size_bytes=1900 * MIB, db_size_in_use_bytes=1800 * MIB)
    assert (
        "10.0.0.3:2379 has used 88% of its space." in only(seen(endpoint(1), endpoint(2), full))[1]
    )
    older = endpoint(3, db_size_in_use_bytes=1800 * MIB, db_size_quota_bytes=0)
    assert "assuming the default quota" in only(seen(endpoint(1), endpoint(2), older))[1]
    loose = endpoint(3, db_size_bytes=900 * MIB, db_size_in_use_bytes=90 * MIB)
    assert "is 900 MiB, but only 90 MiB" in only(seen(endpoint(1), endpoint(2), loose))[1]


def test_a_member_that_lags():
    _, text = only(seen(endpoint(1), endpoint(2), endpoint(3, raft_applied_index=1500)))
    assert "10.0.0.3:2379 is 3,500 log entries behind" in text


def test_different_data():
    def hashed(number, value, compacted=7):
        return endpoint(number, hash=HashKV(Header(1, number, 50, 2), value, compacted, 50))

    assert findings(seen(hashed(1, 5), hashed(2, 5), hashed(3, 5))) == []
    severity, text = only(seen(hashed(1, 5), hashed(2, 5), hashed(3, 6)))
    assert severity is Severity.PROBLEM
    assert "different data at the same revision" in text
    # A member that has not compacted yet has another hash, and the same data
    assert findings(seen(hashed(1, 5), hashed(2, 5), hashed(3, 6, compacted=3))) == []


def test_users():
    config = Config(username="ann", password="x")
    assert "The cluster requires authentication" in only(seen(auth_error="user name is empty"))[1]
    assert "rejected user 'ann'. wrong" in only(seen(auth_error="wrong"), config)[1]
    assert "authentication is off" in only(seen(authenticates=False), config)[1]
    plaintext = replace(config, endpoints="10.0.0.1:2379")
    assert "The password is sent unencrypted to http://10.0.0.1:2379" in only(seen(), plaintext)[1]


def test_a_preissued_token():
    config = Config(token="a.b.c")
    assert (
        "rejected the token. invalid auth" in only(seen(auth_error="invalid auth token"), config)[1]
    )
    assert "A token is configured, but auth" in only(seen(authenticates=False), config)[1]
    plaintext = replace(config, endpoints="10.0.0.1:2379")
    assert "The token is sent unencrypted" in only(seen(), plaintext)[1]


def test_a_user_who_lacks_the_root_role():
    config = Config(username="ann", password="x")
    ends = [
        EndpointFacts(f"http://10.0.0.{n}:2379", is_for_root=True, page_version="3.6.11")
        for n in (1, 2, 3)
    ]
    denied = seen(*ends, denied_checks=["the status of members", "a hash of their data"])
    severity, text = only(denied, config)
    assert severity is Severity.NOTE
    assert text.startswith("User 'ann' lacks the root role, so some checks were skipped.")
    assert "Only root can read the status of members and a hash of their data." in text
    assert only(denied)[1].startswith("This user lacks the root role")
    local = [member(1, client_urls=("http://0.0.0.0:2379", "http://10.0.0.1:2379")), member(2)]
    what = {
        each.what[:40] for each in findings(replace(denied, members=[*local, member(3)]), config)
    }
    assert "m1 advertises http://0.0.0.0:2379, a wil" in what, "the other checks still run"


def test_reads_that_fail():
    severity, text = only(seen(read_error="etcdserver: request timed out"))
    assert severity is Severity.PROBLEM
    assert text.startswith("No key can be read. A linearizable read failed: etcdserver: r")


def test_a_failed_read_blames_no_member_that_is_up():
    _, text = only(seen(read_error="received http2 header with status: 403"))
    assert "access rules of any proxy" in text
    assert "Start the members" not in text


def test_timeouts():
    assert "The timeout of 5 s is short. A read takes 700 ms" in only(seen(read_seconds=0.7))[1]
    far = seen(endpoint(1), endpoint(2), endpoint(3, connect_seconds=1.5))
    assert "connect_timeout is short: 3 s. A connection takes 1500 ms" in only(far)[1]
    severity, text = only(seen(), Config(timeout=1))
    assert severity is Severity.NOTE
    assert text.startswith("connect_timeout (3 s) is longer than timeout.")
    assert "retry_backoff_first" in only(seen(), Config(retry_backoff_first=2))[1]


def test_settings_that_contradict_each_other():
    variables = client_settings.given(Config(timeout=3, username="ann", password="secret one"))
    file = client_settings.given(Config(timeout=4, username="ann", password="secret two"))
    password, timeout = client_settings.contradictions([("the variables", variables), ("x", file)])
    assert timeout.why == "The value from the variables applies: 3.0, not 4.0."
    assert "secret" not in f"{password}"


def test_the_default_endpoint_may_be_the_wrong_one():
    local = EndpointFacts("http://127.0.0.1:2379", "Connection refused")
    _, hint = findings(seen(local, members=0), Config())
    assert "--endpoints" in hint.advice
