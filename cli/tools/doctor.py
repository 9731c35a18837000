"""``pinwheel doctor``: diagnostics for a cluster and for the client's configuration."""

import os
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import asdict
from textwrap import TextWrapper
from typing import Any, Final

import click

from ...base import __version__
from ...client.config import Config, resolve_config
from ...client.config_sources.precedence import CONFIG_VARIABLE, ENVIRONMENT_PREFIX
from ...client.doctor import client_settings, examine
from ...client.doctor.findings import Finding, Severity, by_severity, needs_action, note, problem
from ...client.doctor.observations import EndpointFacts, Observations
from ...client.doctor.text import Text
from ...client.errors import ConfigError, DiscoveryFailed, InvalidArgument
from ..connection import SETTING_BY_FLAG, settings_of
from ..flags import Verb
from ..output import stderr
from ..output.quoting import one_line
from ..session import Session, with_session
from .screen import COLUMNS, wants_json

_COLORS: Final = {Severity.PROBLEM: "red", Severity.WARNING: "yellow", Severity.NOTE: "blue"}
_INDENT: Final = " " * 9


@click.command(cls=Verb, short_help="Diagnose problems with a cluster or the client settings.")
@click.option(
    "--hashes/--no-hashes",
    default=None,
    help="Compare hashes of the members' data, which makes each member read all of it."
    "  [default: only if no member stores more than 256 MiB]",
)
@with_session
def doctor(session: Session, hashes: bool | None) -> int:
    """Diagnose problems with a cluster or the client settings.

    Findings come with a suggested fix. The checks are read-only. They connect to every endpoint,
    and to the client URLs that the members advertise.

    The exit code is 1 if there are problems or warnings, and 0 otherwise.
    """
    as_json = wants_json(session.out)
    seen = Observations(())
    try:
        etcd = session.etcd
        if sys.stderr.isatty():
            stderr.notice("Checking the endpoints...")
        examined = examine(etcd, with_hashes=hashes)
    except InvalidArgument as error:
        findings = [problem("A client setting is invalid.", "{reason}", reason=str(error))]
    except DiscoveryFailed as error:
        findings = [
            problem(
                "DNS discovery failed.",
                "{reason}",
                "Check the domain in --discovery-srv, or pass --endpoints.",
                reason=str(error),
            )
        ]
    else:
        seen = examined.seen
        findings = [*examined.findings, *_conflicting_settings(session.flags)]
    findings = by_severity([*findings, *_ignored_variables(session.variables)])
    if as_json:
        report = {"findings": [asdict(each) for each in findings], "seen": _to_json(seen)}
        session.out.json({**report, "client_version": __version__})
    else:
        for finding in findings:
            session.out.styled(format_finding(finding, colored=session.out.has_color))
        session.out.text(f"{summary(findings, seen)} (etcd-pinwheel {__version__})")
    return int(needs_action(findings))


def _ignored_variables(variables: Mapping[str, str]) -> Iterator[Finding]:
    """Point out that an application in this environment would connect differently."""
    used = {
        name: SETTING_BY_FLAG.get(flag)
        for flag, name in variables.items()
        if flag in SETTING_BY_FLAG or flag.startswith("insecure_")
    }
    if used:
        own = tuple(f"{ENVIRONMENT_PREFIX}{each.upper()}" for each in used.values() if each)
        yield note(
            "These checks used {variables}.",
            "The library ignores ETCDCTL_ variables, so an application may connect differently.",
            "For an application, set {own}." if own else "",
            variables=tuple(used),
            own=own,
        )


def _conflicting_settings(flags: Mapping[str, Any]) -> Iterator[Finding]:
    """Find settings on which the flags, the environment and the configuration file disagree."""
    variables = dict(os.environ)
    from_environment = variables.pop(CONFIG_VARIABLE, None)
    file = flags.get("config") or from_environment
    sources: dict[str, Callable[[], Config]] = {
        Text("the flags or ETCDCTL_ variables"): lambda: resolve_config(
            arguments=settings_of(flags), environ={}
        ),
        Text("the ETCD_PINWHEEL_ variables"): lambda: resolve_config(environ=variables),
    }
    if file:
        sources[Text("the file {file}", file=file)] = lambda: resolve_config(file=file, environ={})
    given = []
    for name, read in sources.items():
        # A source may be valid or complete only in combination with the others
        with suppress(ConfigError):
            given.append((name, client_settings.given(read())))
    yield from client_settings.contradictions(given)


def format_finding(finding: Finding, *, colored: bool) -> str:
    """Format a finding as a labeled, wrapped paragraph."""
    label = f"{finding.severity:<9}"
    wrapper = TextWrapper(
        COLUMNS,
        initial_indent=_INDENT,
        subsequent_indent=_INDENT,
        break_on_hyphens=False,
        break_long_words=False,
    )
    texts = (finding.what, finding.why, finding.advice and f"-> {finding.advice}")
    lines = [wrapper.fill(one_line(text)) for text in texts if text]
    if colored:
        label = click.style(label, fg=_COLORS[finding.severity], bold=True)
    return label + "\n".join(lines).removeprefix(_INDENT) + "\n"


def summary(findings: list[Finding], seen: Observations) -> str:
    """Return the last line, which counts the findings or describes the healthy cluster."""
    counts = Counter(finding.severity for finding in findings if finding.severity != Severity.NOTE)
    if counts:
        return ", ".join(f"{n} {kind}{'s' if n > 1 else ''}" for kind, n in counts.items())
    versions = [status.version for _, status in seen.answering]
    versions += [
        each.page_version or "(unknown version)" for each in seen.endpoints if each.is_for_root
    ]
    members = f"{len(versions)} member{'s' if len(versions) > 1 else ''}"
    return f"No problems found: {members} running etcd {', '.join(sorted(set(versions)))}."


def _endpoint_json(facts: EndpointFacts) -> dict[str, Any]:
    fields = asdict(facts) | {"other_scheme": facts.other_scheme}
    fields["trouble"] = fields.pop("error")  # the field's name in the JSON output
    return fields


def _to_json(seen: Observations) -> dict[str, Any]:
    return {
        "endpoints": [_endpoint_json(each) for each in seen.endpoints],
        "members": [asdict(each) for each in seen.members],
        "read_seconds": seen.read_seconds,
    }
