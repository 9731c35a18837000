"""TLS flags that go together, on the client port and on the peer port."""

from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.config import FlagError, parse

CLIENTS = ("--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://a:1")


@pytest.mark.parametrize(
    ("rule", "authority"),
    [
        ("--client-crl-file=f", "--trusted-ca-file"),
        ("--client-cert-allowed-hostname=a", "--trusted-ca-file"),
        ("--peer-crl-file=f", "--peer-trusted-ca-file"),
        ("--peer-cert-allowed-hostname=a", "--peer-trusted-ca-file"),
    ],
)
def test_certificate_rules_require_a_ca(rule: str, authority: str) -> None:
    """Without one, no certificates are asked for."""
    with pytest.raises(FlagError, match=f"{rule.partition('=')[0]} requires {authority} "):
        parse([rule], {})
    assert parse([rule, f"{authority}=ca"], {})


@pytest.mark.parametrize("flag", ["--peer-client-cert-file", "--peer-client-key-file"])
def test_members_dial_with_a_certificate_and_its_key(flag: str) -> None:
    """With one of them, the certificate for listening would be used silently."""
    with pytest.raises(FlagError, match=r"--peer-client-cert-file and .* must be set together"):
        parse(["--peer-cert-file=c", "--peer-key-file=k", f"{flag}=f"], {})


def test_the_server_generates_certificates() -> None:
    flags = ["--auto-tls", "--peer-auto-tls", "--self-signed-cert-validity=2", "--data-dir=d"]
    settings = parse([*CLIENTS, "--listen-peer-urls=https://127.0.0.1:2", *flags], {})
    assert settings.notices == ()
    assert settings.tls is not None
    assert settings.peer_tls is not None
    assert settings.tls.cert_file == Path("d/fixtures/client/cert.pem")
    assert settings.peer_tls.key_file == Path("d/fixtures/peer/key.pem")
    assert settings.tls.self_signed_years == settings.peer_tls.self_signed_years == 2


def test_a_given_certificate_comes_first() -> None:
    settings = parse([*CLIENTS, "--auto-tls", "--cert-file=c", "--key-file=k"], {})
    assert settings.tls is not None
    assert (settings.tls.cert_file, settings.tls.self_signed_years) == (Path("c"), 0)
    assert settings.notices == ("--auto-tls has no effect: --cert-file is set",)


def test_sockets_can_be_secure() -> None:
    urls = ("--listen-client-urls=unixs:///run/etcd", "--advertise-client-urls=unixs:///run/etcd")
    with pytest.raises(FlagError, match="cannot listen on TLS for unixs:///run/etcd"):
        parse(urls, {})
    assert parse([*urls, "--auto-tls"], {}).tls is not None
