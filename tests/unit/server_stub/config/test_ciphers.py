"""``--cipher-suites`` takes the standard's names, and never fails later than the flag is read."""

import ssl

import pytest

from etcd_pinwheel.server_stub.config import FlagError, parse
from etcd_pinwheel.server_stub.config.ciphers import cipher_suites

SUITES = {
    f"TLS_{exchange}_WITH_{cipher}"
    for exchange in ("ECDHE_ECDSA", "ECDHE_RSA", "RSA")
    for cipher in (
        "AES_128_GCM_SHA256",
        "AES_256_GCM_SHA384",
        "AES_128_CBC_SHA256",
        "AES_128_CBC_SHA",
        "AES_256_CBC_SHA",
    )
} | {
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
}


@pytest.mark.parametrize("suite", sorted(SUITES))
def test_every_suite_is_known_to_openssl(suite: str) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (name,) = cipher_suites(suite)
    context.set_ciphers(name)
    assert name in {cipher["name"] for cipher in context.get_ciphers()}


def test_the_order_is_kept_and_suites_of_tls_1_3_are_always_on() -> None:
    suites = (
        "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, TLS_AES_128_GCM_SHA256,"
        "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
    )
    assert cipher_suites(suites) == ("ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-RSA-AES128-GCM-SHA256")
    assert cipher_suites("") == ()


@pytest.mark.parametrize(
    "suite",
    [
        "TLS_RSA_WITH_RC4_128_SHA",
        "TLS_RSA_WITH_CHACHA20_POLY1305_SHA256",  # there is no such suite
        "ECDHE-RSA-AES128-GCM-SHA256",
        "tls_rsa_with_aes_128_gcm_sha256",
    ],
)
def test_unknown_suites_are_rejected_by_name(suite: str) -> None:
    with pytest.raises(FlagError, match=f"for --cipher-suites: unknown cipher suite {suite}"):
        parse([f"--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,{suite}"], {})


def test_suites_that_would_have_no_effect_are_rejected() -> None:
    flags = ["--tls-min-version=TLS1.3", "--cipher-suites=TLS_RSA_WITH_AES_128_GCM_SHA256"]
    with pytest.raises(FlagError, match="--cipher-suites has no effect"):
        parse(flags, {})
    assert parse([*flags, "--cipher-suites=TLS_AES_128_GCM_SHA256"], {}).tls is None
