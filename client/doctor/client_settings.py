"""Checks of the client's settings, on their own and against the measurements. No I/O."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields
from itertools import combinations
from typing import Any, Final

from ..config import SECRET_SETTINGS, Config
from ..paths import is_pem_text
from .findings import CERTIFICATE_DAYS, Finding, left, note, problem, warning
from .observations import Observations
from .text import Text

MIN_ROUND_TRIPS: Final = 10
"""Number of reads that should fit into the timeout, to allow for retries and latency spikes."""


def judge(config: Config, seen: Observations) -> Iterator[Finding]:
    """Yield the findings about the client's settings."""
    yield from _endpoints(seen)
    yield from _timeouts(config, seen)
    yield from _related_settings(config)
    yield from _user(config, seen)
    if seen.own_certificate_days is not None and seen.own_certificate_days < CERTIFICATE_DAYS:
        yield warning(
            "This client's certificate expires in {time}.",
            "Once it expires, members will reject it.",
            "Renew it. Clients reload it automatically.",
            time=left(seen.own_certificate_days),
        )


def given(config: Config) -> dict[str, Any]:
    """Return the settings that differ from their defaults."""
    defaults = Config()
    names = [each.name for each in fields(Config)]
    return {
        name: getattr(config, name)
        for name in names
        if getattr(config, name) != getattr(defaults, name)
    }


def contradictions(sources: Sequence[tuple[str, Mapping[str, Any]]]) -> Iterator[Finding]:
    """Yield a note for each setting on which two sources disagree. The earlier source wins."""
    for (winner, above), (loser, below) in combinations(sources, 2):
        for name in sorted(above.keys() & below.keys()):
            if above[name] == below[name]:
                continue
            yield note(
                "{name} is set in two places: {winner} and {loser}.",
                "The value from {winner} applies."
                if name in SECRET_SETTINGS
                else "The value from {winner} applies: {value}, not {other}.",
                name=name,
                winner=winner,
                loser=loser,
                value=_format_value(above[name]),
                other=_format_value(below[name]),
            )


def _format_value(value: Any) -> str:
    if isinstance(value, tuple):
        return ",".join(str(getattr(each, "url", each)) for each in value)
    return "<PEM>" if is_pem_text(value) else str(value)


def _endpoints(seen: Observations) -> Iterator[Finding]:
    defaults = [each.url for each in Config().endpoints]
    if [each.url for each in seen.endpoints] == defaults and seen.endpoints[0].is_silent:
        yield note(
            "Only the default endpoint on localhost was checked.",
            advice="Specify your members with --endpoints HOST:2379,... or ETCDCTL_ENDPOINTS.",
        )


def _timeouts(config: Config, seen: Observations) -> Iterator[Finding]:
    if seen.read_seconds is not None and config.timeout < MIN_ROUND_TRIPS * seen.read_seconds:
        yield warning(
            "The timeout of {seconds:g} s is short.",
            "A read takes {milliseconds} ms here, which leaves no time to retry.",
            "Allow at least {times} times as long.",
            seconds=config.timeout,
            milliseconds=round(seen.read_seconds * 1000),
            times=MIN_ROUND_TRIPS,
        )
    connecting = max((each.connect_seconds or 0.0 for each in seen.endpoints), default=0.0)
    if config.connect_timeout < 3 * connecting:
        yield warning(
            "connect_timeout is short: {seconds:g} s.",
            "A connection takes {milliseconds} ms here.",
            "Allow at least three times as long.",
            seconds=config.connect_timeout,
            milliseconds=round(connecting * 1000),
        )


def _related_settings(config: Config) -> Iterator[Finding]:
    if config.connect_timeout > config.timeout:
        yield note(
            "connect_timeout ({connecting:g} s) is longer than timeout.",
            "Calls time out after {seconds:g} s, before the connection attempt does.",
            connecting=config.connect_timeout,
            seconds=config.timeout,
        )
    if config.retry_backoff_first > config.retry_backoff_max:
        yield warning(
            "retry_backoff_first is longer than retry_backoff_max.", "The shorter one applies."
        )


def _has_certificate(config: Config) -> bool:
    own = (each.tls.cert for each in config.endpoints if each.tls)
    return config.cert is not None or any(own)


def _user(config: Config, seen: Observations) -> Iterator[Finding]:
    if seen.auth_error and config.token is not None:
        yield problem(
            "The cluster rejected the token.", "{reason}", "Get a new one.", reason=seen.auth_error
        )
    elif seen.auth_error and config.username is None and _has_certificate(config):
        yield problem(
            "The client certificate names no user.",
            "etcd takes the user from its common name only with --client-cert-auth.",
            "Start the members with that flag and check the common name, or pass --user NAME.",
        )
    elif seen.auth_error and config.username is None:
        yield problem(
            "The cluster requires authentication.",
            "Most checks cannot run without credentials.",
            "Pass --user NAME.",
        )
    elif seen.auth_error:
        yield problem(
            "The cluster rejected user {user!r}.",
            "{reason}",
            "Check the username and password.",
            user=config.username or "",
            reason=seen.auth_error,
        )
    if seen.denied_checks:
        yield note(
            "User {user!r} lacks the root role, so some checks were skipped."
            if config.username
            else "This user lacks the root role, so some checks were skipped.",
            "Only root can read {facts}.",
            "Run the checks again as root.",
            user=config.username or "",
            facts=tuple(seen.denied_checks),
        )
    yield from _secret(config, seen)


def _secret(config: Config, seen: Observations) -> Iterator[Finding]:
    if config.token is None and config.username is None:
        return
    secret = Text("password") if config.token is None else Text("token")
    if seen.authenticates is False:
        yield warning(
            "A {secret} is configured, but authentication is off.",
            "Anyone who can reach the cluster can read and write all keys.",
            "Turn it on: pinwheel auth enable.",
            secret=secret,
        )
    if plaintext := tuple(each.url for each in config.endpoints if each.in_the_open):
        yield warning(
            "The {secret} is sent unencrypted to {urls}.",
            "Anyone on the network path can read it.",
            "Use TLS: https://.",
            secret=secret,
            urls=plaintext,
        )
