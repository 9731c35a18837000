"""Durations are numbers of seconds or timedeltas, and TTLs are whole numbers of seconds."""

import math
from datetime import timedelta

import pytest

from etcd_pinwheel import Config, ConfigError, InvalidArgument
from etcd_pinwheel.client.arguments import required_seconds, seconds, wait_seconds
from etcd_pinwheel.client.config_sources.schema import DURATIONS
from etcd_pinwheel.client.interceptors.call import Call
from etcd_pinwheel.client.interceptors.options import CallOptions, updated
from etcd_pinwheel.client.operations.lease import to_ttl
from etcd_pinwheel.client.runtime.flow import Sleep
from etcd_pinwheel.protos.rpcs import KV_RANGE


@pytest.mark.parametrize("validate", [seconds, required_seconds, wait_seconds])
def test_a_timedelta_becomes_seconds(validate):
    assert validate("timeout", timedelta(days=1, milliseconds=500)) == 86_400.5


def test_a_timedelta_has_the_bounds_of_a_number():
    assert seconds("drain", timedelta(0), or_zero=True) == 0
    assert wait_seconds("timeout", timedelta(seconds=-3)) == 0
    for wrong in (timedelta(0), timedelta(seconds=-1)):
        with pytest.raises(InvalidArgument, match=r"timeout must be a positive .*timedelta"):
            seconds("timeout", wrong)


@pytest.mark.parametrize("ttl", [60, 60.0, timedelta(minutes=1)])
def test_a_ttl_becomes_an_integer(ttl):
    assert repr(to_ttl(ttl)) == "60"


@pytest.mark.parametrize(
    "ttl",
    [1.5, timedelta(milliseconds=1500), timedelta(0), 0.0, 1e30, math.inf, math.nan, True, "60"],
)
def test_a_ttl_must_be_a_whole_number_of_seconds(ttl):
    with pytest.raises(InvalidArgument, match="ttl must be a whole number of seconds") as caught:
        to_ttl(ttl)
    assert str(caught.value).endswith(f"got {ttl!r}")


@pytest.mark.parametrize("name", DURATIONS)
def test_a_setting_becomes_seconds(name):
    assert Config(**{name: timedelta(seconds=7.5)}) == Config(**{name: 7.5})
    with pytest.raises(ConfigError, match=f"{name}: must be a positive"):
        Config(**{name: timedelta(0)})


@pytest.mark.parametrize("name", ["timeout", "endpoint_timeout"])
def test_an_option_of_a_view_becomes_seconds(name):
    assert getattr(updated(CallOptions(5.0), {name: timedelta(seconds=2)}), name) == 2.0


def test_an_interceptor_can_sleep_for_a_timedelta():
    call = Call(KV_RANGE, None, CallOptions(5.0), lambda: 0.0, 5.0)
    assert list(call.sleep(timedelta(seconds=2))) == [Sleep(2.0)]
    assert list(call.sleep(timedelta(0))) == []
