"""Says what is wrong."""

from __future__ import annotations

import os
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import asdict
from textwrap import TextWrapper
from typing import Any, Final

import click

from ...client.config import Config, resolve_config
from ...client.config_sources.precedence import CONFIG_VARIABLE
from ...client.doctor import client_settings, examine
from ...client.doctor.findings import Finding, Severity, by_severity, needs_action, problem
from ...client.doctor.observations import Observations
from ...client.doctor.text import Text
from ...client.errors import ConfigError, DiscoveryFailed, InvalidArgument
from ..connection import settings_of
from ..flags import Verb
from ..output import stderr
from ..output.quoting import one_line
from ..session import Session, with_session
from .screen import COLUMNS, wants_json

_COLOURS: Final = {Severity.PROBLEM: "red", Severity.WARNING: "yellow", Severity.NOTE: "blue"}
_INDENT: Final = " " * 9


@click.command(
    cls=Verb,
    short_help="Find out what is wrong with a cluster or your settings.",
    epilog="Exit code: 0 if nothing is wrong, notes aside; 1 if there are problems or warnings.",
)
@click.option(
    "--hashes/--no-hashes",
    default=None,
    help="Compare the members' data, which reads all of it.  [default: up to 256 MiB]",
)
@with_session
def doctor(session: Session, hashes: bool | None) -> int:
    """Ask all endpoints how they are, and say what is wrong and what to do.

    It changes nothing. It also connects to the addresses that the members advertise.
    """
    as_json = wants_json(session.out)
    seen = Observations(())
    try:
        etcd = session.etcd
        if sys.stderr.isatty():
            stderr.notice("Asking the endpoints...")
        examined = examine(etcd, with_hashes=hashes)
    except InvalidArgument as error:
        findings = [problem("A setting of the client is wrong.", "{reason}", reason=str(error))]
    except DiscoveryFailed as error:
        findings = [
            problem(
                "The members cannot be discovered.",
                "{reason}",
                "Correct the domain of --discovery-srv, or give --endpoints.",
                reason=str(error),
            )
        ]
    else:
        seen = examined.seen
        findings = by_severity([*examined.findings, *_contradictions(session.flags)])
    if as_json:
        session.out.json({"findings": [asdict(each) for each in findings], "seen": _plain(seen)})
    else:
        for finding in findings:
            session.out.styled(told(finding, coloured=session.out.has_colours))
        session.out.text(summary(findings, seen))
    return int(needs_action(findings))


def _contradictions(flags: Mapping[str, Any]) -> Iterator[Finding]:
    """Compare the flags, the variables and the file, each by itself."""
    variables = dict(os.environ)
    named = variables.pop(CONFIG_VARIABLE, None)
    file = flags.get("config") or named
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
        with suppress(ConfigError):  # it may be complete only together with the others
            given.append((name, client_settings.given(read())))
    yield from client_settings.contradictions(given)


def told(finding: Finding, *, coloured: bool) -> str:
    """Return a finding as a paragraph."""
    label = f"{finding.severity:<9}"
    wrapped = TextWrapper(
        COLUMNS,
        initial_indent=_INDENT,
        subsequent_indent=_INDENT,
        break_on_hyphens=False,
        break_long_words=False,
    )
    texts = (finding.what, finding.why, finding.advice and f"-> {finding.advice}")
    lines = [wrapped.fill(one_line(text)) for text in texts if text]
    if coloured:
        label = click.style(label, fg=_COLOURS[finding.severity], bold=True)
    return label + "\n".join(lines).removeprefix(_INDENT) + "\n"


def summary(findings: list[Finding], seen: Observations) -> str:
    """Return the last line: how many findings, or what is well."""
    counts = Counter(finding.severity for finding in findings if finding.severity != Severity.NOTE)
    if counts:
        return ", ".join(f"{n} {kind}{'s' if n > 1 else ''}" for kind, n in counts.items())
    told = [status.version for _, status in seen.answering]
    told += [each.page_version or "unknown version" for each in seen.endpoints if each.is_for_root]
    versions, count = sorted(set(told)), len(told)
    return (
        f"Nothing is wrong: {count} member{'s' if count > 1 else ''} of etcd {', '.join(versions)}."
    )


def _plain(seen: Observations) -> dict[str, Any]:
    return {
        "endpoints": [asdict(each) for each in seen.endpoints],
        "members": [asdict(each) for each in seen.members],
        "read_seconds": seen.read_seconds,
    }
