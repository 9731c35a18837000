"""The choice of a name's addresses, and the schedule of its lookups."""

import socket
from random import Random

import pytest

from etcd_pinwheel import ConnectivityState, Endpoint
from etcd_pinwheel.client.channel.dns_name import DnsName, has_dns_name
from etcd_pinwheel.client.channel.subchannel import State, Subchannel
from etcd_pinwheel.client.endpoints import configured_url

ENDPOINT = Endpoint("etcd.test")


class DnsNameHarness:
    """A name whose hosts are letters. A capital letter is an IPv6 address."""

    def __init__(self, listed, down="", seed=0):
        self.name, self.down = DnsName(ENDPOINT, Random(seed)), down
        self.resolve(listed, 0)

    @property
    def hosts(self):
        return "".join(sorted(each[1][0] for found in self.name.members.values() for each in found))

    @property
    def subchannels(self):
        found = {url: Subchannel(ENDPOINT, url, state=State.DIALING) for url in self.name.members}
        for url, subchannel in found.items():
            is_up = any(each[1][0] not in self.down for each in self.name.members[url])
            subchannel.record.connectivity = (
                ConnectivityState.READY if is_up else ConnectivityState.FAILING
            )
        return found

    def resolve(self, listed, now):
        found = [(socket.AF_INET6 if h.isupper() else socket.AF_INET, (h, 2379)) for h in listed]
        self.name.resolved(found, self.subchannels, now)
        return self.hosts

    def choose_family(self):
        self.name.choose_family(self.subchannels, 0)
        return self.hosts


@pytest.mark.parametrize("url", ["localhost", "127.0.0.1", "[::1]:1", "unix:///a#b", "unixs:a:1"])
def test_an_endpoint_of_one_machine_is_left_to_the_transport(url):
    endpoint = Endpoint(url)
    assert not has_dns_name(endpoint)
    assert configured_url(endpoint.url) == endpoint.url


def test_one_address_per_family_is_one_member():
    assert list(DnsNameHarness("Aa").name.members) == [ENDPOINT.url]


@pytest.mark.parametrize(("listed", "used"), [("AaBb", "AB"), ("aAbB", "ab"), ("Aabc", "abc")])
def test_a_dual_stack_name_uses_the_larger_or_else_the_preferred_family(listed, used):
    assert DnsNameHarness(listed).choose_family() == used


def test_the_family_changes_only_after_all_of_its_addresses_have_failed():
    harness = DnsNameHarness("AaBb", down="A")
    assert harness.choose_family() == "AB"
    harness.down = "AB"
    assert [harness.choose_family(), harness.choose_family()] == ["ABab", "ab"]
    harness.down = ""
    assert harness.resolve("AaBb", 30) == "ab"


def test_a_connected_address_outlasts_its_record_for_a_minute():
    harness = DnsNameHarness("abc")
    assert [harness.resolve("a", now) for now in (100, 159, 160)] == ["abc", "abc", "a"]


def test_an_address_that_flaps_with_readiness_stays():
    harness = DnsNameHarness("abc")
    assert {harness.resolve(listed, 50 * n) for n, listed in enumerate(["ab", "abc"] * 3)} == {
        "abc"
    }


def test_connected_addresses_stay_until_a_listed_one_is_connected():
    harness = DnsNameHarness("abc", down="xyz")
    assert [harness.resolve("xyz", now) for now in (1, 1000)] == ["abcxyz"] * 2
    harness.down = ""
    assert harness.resolve("xyz", 1001) == "xyz"


def test_a_delisted_address_goes_as_soon_as_it_is_down():
    harness = DnsNameHarness("abc")
    assert harness.resolve("abd", 1) == "abcd"
    harness.down = "c"
    assert harness.resolve("abd", 2) == "abd"


def test_many_addresses_yield_a_stable_random_subset_without_the_failing_ones():
    listed = "abcdefghijklmnopqrst"
    harness = DnsNameHarness(listed)
    chosen = harness.hosts
    assert len(chosen) == 9
    assert harness.resolve(listed, 1) == chosen != DnsNameHarness(listed, seed=1).hosts
    harness.down = chosen[:2]
    assert set(harness.resolve(listed, 2)) & set(chosen) == set(chosen[2:])


@pytest.mark.parametrize(("down", "seconds"), [("", 15), ("a", 5), ("abc", 0.5)])
def test_lookups_are_more_frequent_while_addresses_fail(down, seconds):
    stages = [DnsNameHarness("abc", down, seed) for seed in range(10)]
    for each in stages:
        each.name.dial(Subchannel(ENDPOINT))
    times = [each.name.lookup_at(each.subchannels) for each in stages]
    assert 0.8 * seconds <= min(times) < max(times) <= seconds
