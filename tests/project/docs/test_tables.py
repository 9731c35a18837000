"""The tables of the pages for users are those of the code.

``python tests/project/docs/test_tables.py`` updates the flags in docs/server/flags.md.
"""

import re
import subprocess
import sys
from annotationlib import Format, get_annotations
from collections.abc import Iterable
from dataclasses import fields
from pathlib import Path
from urllib.parse import unquote

import pytest

import etcd_pinwheel
from etcd_pinwheel import Config
from etcd_pinwheel.balancers import HealthAwareOptions
from etcd_pinwheel.client.error_handler.classification import TOKEN_REJECTIONS, Cause
from etcd_pinwheel.client.error_handler.decision import ROUND_ROBIN_TABLE, RetryDecision
from etcd_pinwheel.client.error_handler.health_aware import HEALTH_AWARE_TABLE
from etcd_pinwheel.client.error_handler.pinned_tables import PINNED_MULTI_TABLE, PINNED_SINGLE_TABLE
from etcd_pinwheel.client.interceptors import CallOptions
from etcd_pinwheel.server_stub.config.flag import BEYOND_ETCD, Support
from etcd_pinwheel.server_stub.config.flags import FLAGS
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.markdown import rows_under
from tests.support.paths import ROOT

DOCS = ROOT / "docs"
FLAG_PAGE = DOCS / "server" / "flags.md"
PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").rglob("*.md"))]
BEGIN, END = "<!-- flags: begin -->\n", "<!-- flags: end -->"


# The client

TYPES = {
    "tuple[Endpoint, ...]": "one or many strings, `Endpoint`s or tables",
    "str": "string",
    "str | BalancingPolicy": "string or `BalancingPolicy`",
    "str | None": "string",
    "str | Callable[[], str] | None": "string or callable",
    "Callable[[], str] | None": "callable",
    "PathLike | None": "path",
    "Retry": "string",
    "RetryPolicyLike | None": "`RetryPolicy` or `tenacity.Retrying`",
    "Sequence[Interceptor]": "list of `Interceptor`s",
    "Mapping[str, MetadataValue] | None": "table",
    "float": "seconds",
    "float | None": "seconds or None",
    "bool": "boolean",
    "bool | None": "boolean or None",
    "int": "integer",
    "int | str | None": "integer or string",
    "PathLike | bytes | None": "PEM file, text or bytes",
    "SrvResolver | None": "callable",
    "Mapping[str, Any]": "table",
    "Mapping[str, ChannelArgument]": "table",
    "TransportName": "string",
    "bool | CollectorRegistry": "boolean or `CollectorRegistry`",
    "bool | TracerProvider": "boolean or `TracerProvider`",
}


def test_settings() -> None:
    defaults, types = Config(), get_annotations(Config, format=Format.STRING)
    expected = [
        [f"`{field.name}`", TYPES[types[field.name]], f"`{_default(defaults, field.name)}`"]
        for field in fields(Config)
    ]
    told = rows_under(DOCS / "client" / "configuration.md", "Setting")
    assert [[name, kind, default] for name, _, kind, default in told] == expected
    assert all(meaning for _, meaning, _, _ in told)


def _default(config: Config, name: str) -> str:
    if name == "endpoints":
        return ",".join(endpoint.url.removeprefix("http://") for endpoint in config.endpoints)
    return repr(getattr(config, name))


WORDS = {
    RetryDecision.RETRY: "retried",
    RetryDecision.RAISE: "raised",
    RetryDecision.RETRY_ELSEWHERE: "retried elsewhere",
    RetryDecision.FAIL_OVER: "retried",
    RetryDecision.FAIL_OVER_AND_RAISE: "raised",
    RetryDecision.REFRESH_TOKEN: "retried",
}


def test_the_retry_decision_table_is_current() -> None:
    rows = {cause.name.lower(): row for cause, row in HEALTH_AWARE_TABLE.rows.items()}
    # A rejected token is not a Cause. The auth interceptor logs it under a name of its own.
    source = (ROOT / "client" / "interceptors" / "auth.py").read_text()
    (token,) = re.findall(r'call_retried\([^)"]*"(\w+)"', source)
    (rows[token],) = {HEALTH_AWARE_TABLE.exceptions[text] for text in TOKEN_REJECTIONS}
    expected = [
        [f"`{cause}`", WORDS[repeatable], WORDS[other]]
        for cause, (repeatable, other) in rows.items()
    ]
    told = rows_under(DOCS / "client" / "retries.md", "Cause")
    assert [[cause, repeatable, other] for cause, _, repeatable, other in told] == expected


def test_events() -> None:
    source = (ROOT / "client" / "runtime" / "events.py").read_text()
    emitted = set(re.findall(r'"(info|warning|error)",\s*"(\w+)"', source))
    for path in (ROOT / "client").rglob("*.py"):
        names = re.findall(r'background_error\(\s*"(\w+)"', path.read_text())
        emitted |= {("error", name) for name in names}
    rows = rows_under(DOCS / "client" / "monitoring.md", "Event")
    assert {(level, event.strip("`")) for event, level, _, _ in rows} == emitted


def test_causes_that_are_logged_under_another_name() -> None:
    text = (DOCS / "client" / "retries.md").read_text()
    renamed = {(cause.name.lower(), cause.label) for cause in Cause}
    renamed = {(name, label) for name, label in renamed if label != name}
    assert renamed == set(re.findall(r"^\| `(\w+)` .*Logged as `(\w+)`", text, re.M))


def test_per_call_options() -> None:
    rows = rows_under(DOCS / "client" / "configuration.md", "Option")
    documented = {name for names, _ in rows for name in re.findall(r"`(\w+)`", names)}
    assert documented == set(CallOptions._fields)


SHORT = {
    RetryDecision.RETRY: "retry",
    RetryDecision.RAISE: "raise",
    RetryDecision.RETRY_ELSEWHERE: "retry elsewhere",
    RetryDecision.FAIL_OVER: "switch, retry",
    RetryDecision.FAIL_OVER_AND_RAISE: "switch, raise",
}


def test_the_policy_decision_table_is_current() -> None:
    tables = (PINNED_MULTI_TABLE, PINNED_SINGLE_TABLE, ROUND_ROBIN_TABLE, HEALTH_AWARE_TABLE)

    def cell(row: tuple[RetryDecision, RetryDecision]) -> str:
        return " / ".join(dict.fromkeys(SHORT[verdict] for verdict in row))

    expected = [
        [f"`{cause.name.lower()}`", *(cell(table.rows[cause]) for table in tables)]
        for cause in Cause
    ]
    assert rows_under(DOCS / "load-balancing" / "index.md", "Failure") == expected


def test_options_of_health_aware() -> None:
    page = DOCS / "load-balancing" / "health-aware.md"
    told = rows_under(page, "Option of `health_aware`")
    defaults = HealthAwareOptions()
    assert [(name, default) for name, default, _ in told] == [
        (f"`{option.name}`", f"`{getattr(defaults, option.name)}`") for option in fields(defaults)
    ]


def test_every_public_name_is_on_the_page() -> None:
    """Errors and the operations' results; what is made of them is said by their docstrings."""
    text = (DOCS / "client" / "errors.md").read_text()
    named = set(re.findall(r"\b[A-Z]\w+\b", text))
    left_out = {"EtcdError", "CallError", "Header", "Alarm", "Op"}
    missing = {
        name
        for name in dir(etcd_pinwheel)
        if isinstance(made := getattr(etcd_pinwheel, name), type)
        and made.__module__ == "etcd_pinwheel.client.errors"
        and name not in named | left_out
    }
    assert not missing


# The server


def flag_tables() -> str:
    """Return tables of the flags that differ from etcd's, in Markdown."""
    return "\n".join([*_added(), "", *_others(Support.IGNORED), "", *_others(Support.REJECTED)])


def _added() -> Iterable[str]:
    yield "| Flag | Meaning | Default |"
    yield "| --- | --- | --- |"
    for flag in FLAGS.values():
        if flag.section == BEYOND_ETCD:
            default = flag.default or "''"
            yield f"| `{flag.name}` | {flag.help.replace('<', '&lt;')} | `{default}` |"


def _others(support: Support) -> Iterable[str]:
    yield f"| {_HEADS[support]} | Why |"
    yield "| --- | --- |"
    flags = [flag for flag in FLAGS.values() if flag.support is support]
    for reason in dict.fromkeys(flag.reason for flag in flags):
        names = ", ".join(f"`{flag.name}`" for flag in flags if flag.reason == reason)
        yield f"| {names} | {reason} |"


_HEADS = {Support.IGNORED: "Ignored", Support.REJECTED: "Rejected"}


def test_flags() -> None:
    _, _, rest = FLAG_PAGE.read_text().partition(BEGIN)
    told, end, _ = rest.partition(END)
    assert end
    assert told.strip() == flag_tables(), "run: python tests/project/docs/test_tables.py"


def test_no_flag_is_left_out() -> None:
    """The tables group flags; each that differs from etcd's must still be there once."""
    differing = [
        name
        for name, flag in FLAGS.items()
        if flag.section == BEYOND_ETCD or flag.support is not Support.SUPPORTED
    ]
    assert sorted(re.findall(r"`([a-z0-9-]+)`(?=[ ,])", _first_cells())) == sorted(differing)


@pytest.mark.process
def test_the_help_has_every_flag() -> None:
    command = [sys.executable, "-m", "etcd_pinwheel.server_stub", "--help"]
    shown = subprocess.check_output(command, text=True, stderr=subprocess.STDOUT, timeout=60)
    assert set(re.findall(r"^  --([a-z0-9-]+)", shown, re.M)) >= set(FLAGS)


def _first_cells() -> str:
    return "\n".join(row.split("|")[1] for row in flag_tables().splitlines() if row)


def write_flags() -> None:
    """Put the tables into the page."""
    before, _, rest = FLAG_PAGE.read_text().partition(BEGIN)
    _, _, after = rest.partition(END)
    FLAG_PAGE.write_text(f"{before}{BEGIN}\n{flag_tables()}\n\n{END}{after}")


@pytest.mark.process
def test_metrics() -> None:
    from urllib.request import urlopen

    with LocalMember() as member, urlopen(f"{member.client_url}/metrics") as reply:
        exposed = set(re.findall(r"^# TYPE (etcd_\w+)", reply.read().decode(), re.M))
    expected = set((ROOT / "tests" / "data" / "server_metrics.txt").read_text().split())
    assert expected == {name for name in exposed if not name.endswith("_created")}


# All pages


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_links_resolve(page: Path) -> None:
    text = re.sub(r"^```.*?^```$", "", page.read_text(), flags=re.M | re.S)
    for target in re.findall(r"\]\(([^)\s]+)\)", text):
        if target.startswith(("http:", "https:")):
            continue
        path, _, anchor = unquote(target).partition("#")
        goal = page.parent / path if path else page
        assert goal.exists(), f"{page.name}: {target}"
        if anchor:
            assert anchor in anchors(goal), f"{page.name}: {target}"


def anchors(page: Path) -> set[str]:
    """The headings of a page as GitHub links to them."""
    titles = re.findall(r"^#+ (.+)$", page.read_text(), re.M)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


if __name__ == "__main__":
    write_flags()
