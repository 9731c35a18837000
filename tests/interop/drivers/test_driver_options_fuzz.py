"""Any tooz URL or torchrun option gives usable settings or a ConfigError."""

import math
import sys
from contextlib import suppress
from urllib.parse import parse_qsl, urlsplit

import pytest
from hypothesis import given, reject
from hypothesis import strategies as st

from etcd_pinwheel import ConfigError
from etcd_pinwheel.client.integrations.torchrun import options as torchrun
from etcd_pinwheel.client.operations.lease import MAX_TTL_SECONDS
from tests.support.malformed import mutated

# tooz imports eventlet where it is installed, and that changes the process which all tests share
with pytest.MonkeyPatch.context() as patch:
    patch.setitem(sys.modules, "eventlet", None)
    from etcd_pinwheel.client.integrations.tooz import options as tooz

TOOZ_URLS = (
    "etcd-pinwheel://user:pass%40word@a:2379,b:2379?timeout=3&lock_timeout=10",
    "etcd-pinwheel://[::1]:2379?protocol=https&server_name=b&membership_timeout=5",
)
TORCHRUN_NAMES = ("prefix", "protocol", "read_timeout", "ttl", *torchrun.SETTINGS)
EXTREME_VALUES = ("9" * 5000, math.inf, math.nan)
TOOZ_URL = urlsplit("etcd-pinwheel://a")


def read_tooz(url, options):
    settings = tooz.Options.of(url, options)
    assert 0 < settings.lock_ttl_seconds <= MAX_TTL_SECONDS
    assert 0 < settings.membership_ttl_seconds <= MAX_TTL_SECONDS


def read_torchrun(endpoints, options):
    settings = torchrun.Options.of(endpoints, options)
    assert 0 < settings.ttl_seconds <= MAX_TTL_SECONDS
    assert settings.prefix.endswith("/")


@given(mutated(*TOOZ_URLS))
def test_any_tooz_url(text):
    try:
        url = urlsplit(text)
    except ValueError:  # tooz splits the URL before it loads the driver
        reject()
    with suppress(ConfigError):
        read_tooz(url, dict(parse_qsl(url.query)))


@given(
    st.just("a") | mutated("a:2379,b", "[::1]:2379", "etcd://user:secret@a?timeout=3"),
    st.dictionaries(st.sampled_from(TORCHRUN_NAMES), mutated("30", "https", "jobs/"), max_size=2),
)
def test_any_torchrun_options(endpoints, options):
    with suppress(ConfigError):
        read_torchrun(endpoints, options)


TTLS = [
    (read_tooz, TOOZ_URL, "lock_timeout"),
    (read_tooz, TOOZ_URL, "membership_timeout"),
    (read_torchrun, "a", "ttl"),
]
TIMEOUTS = [(read_tooz, TOOZ_URL, "timeout"), (read_torchrun, "a", "read_timeout")]


@pytest.mark.parametrize(("read", "target", "name"), TTLS + TIMEOUTS)
def test_an_extreme_duration_is_rejected(read, target, name):
    for value in EXTREME_VALUES:
        with pytest.raises(ConfigError, match=f"^{name}: must be"):
            read(target, {name: value})


@pytest.mark.parametrize(("read", "target", "name"), TTLS)
def test_a_ttl_beyond_the_limit_of_etcd_is_rejected_by_name(read, target, name):
    read(target, {name: str(MAX_TTL_SECONDS)})
    for value in (str(MAX_TTL_SECONDS + 1), "9" * 400):
        with pytest.raises(ConfigError, match=f"^{name}: must be at most 9,000,000,000 seconds"):
            read(target, {name: value})
