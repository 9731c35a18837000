"""Parsing of etcd's flags, ``ETCD_*`` variables and configuration file into :class:`.Settings`.

The entry point is :func:`parse`. Each field of ``Settings`` is declared with its flag. As in etcd,
the command line overrides the environment, and a configuration file replaces both. Invalid settings
raise ``FlagError`` before the server opens its data directory or any port.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_address
from pathlib import Path
from typing import Any, Final

from .command_line import HelpRequested, VersionRequested, split
from .feature_gates import enabled, without_effect
from .file import read_file
from .flag import SECTIONS, Flag, FlagError, Support, fields_of, flags_of
from .flags import BY_ANY_NAME, FLAGS
from .security import JwtSettings, PeerTlsSettings, TlsSettings, peer_tls, tls
from .settings import Settings
from .values import boolean, data_dir, duration, unsigned, url

__all__ = [
    "FlagError",
    "HelpRequested",
    "JwtSettings",
    "PeerTlsSettings",
    "Settings",
    "TlsSettings",
    "VersionRequested",
    "parse",
    "usage",
]

_MIN_PROGRESS_INTERVAL_SECONDS: Final = 0.1
_ENVIRONMENT_PREFIX: Final = "ETCD_"
_CLIENT_PREFIX: Final = "ETCD_PINWHEEL_"


def parse(argv: Sequence[str], environ: Mapping[str, str]) -> Settings:
    """Parse the command line, without the program name, and the environment.

    Raises:
        FlagError: A setting is invalid or unsupported.
        HelpRequested: ``--help`` was passed.
        VersionRequested: ``--version`` was passed.
    """
    given = dict(_from_command_line(argv))
    notices: list[str] = []
    file = given.get("config-file", ("", ""))[1] or environ.get("ETCD_CONFIG_FILE")
    if file:
        if given.keys() - {"config-file"} or _is_any_set(environ):
            notices.append(f"flags and ETCD_* variables are ignored because {file} is used")
        given = read_file(Path(file), notices)
    else:
        given = {**_from_environment(environ, given, notices), **given}
    values = {name: flag.value(flag.default, "") for name, flag in FLAGS.items()}
    explicit = set()
    for name, (spelled, text) in given.items():
        flag = FLAGS[name]
        value = flag.value(text, spelled)
        if warning := flag.warning(spelled):
            notices.append(warning)
        if value != values[name] and not flag.deprecation:
            _accept(flag, spelled, notices)
        values[name] = value
        if not file:  # a file may set the listen URLs and keep the default advertised URLs
            explicit.add(name)
    return _settings(values, explicit, notices)


def usage() -> str:
    """Return the text of ``--help``."""
    lines = [
        "Usage:",
        "  etcd-pinwheel-server [flags]",
        "  etcd-pinwheel-server restore FILE [flags]",
        "  etcd-pinwheel-server --version",
        "",
    ]
    for section in SECTIONS:
        lines.append(f"{section}:")
        for flag in FLAGS.values():
            if flag.section == section:
                lines += flag.usage()
        lines.append("")
    lines.append("Each flag has an environment variable, such as ETCD_MAX_TXN_OPS.")
    lines.append("'pinwheel serve' accepts the same arguments as etcd-pinwheel-server.")
    return "\n".join(lines)


# Reading


_VERSION: Final = Flag("", "version", "false", boolean, "print the version")
_IS_SWITCH: Final = {
    **{name: flag.is_switch for name, flag in BY_ANY_NAME.items()},
    **dict.fromkeys(("h", "help", "version"), True),
}


def _from_command_line(argv: Sequence[str]) -> Iterator[tuple[str, tuple[str, str]]]:
    """Yield (flag name, (name as written, value text)) for each flag on the command line."""
    for name, text in split(argv, _IS_SWITCH):
        if name in ("h", "help"):
            raise HelpRequested(usage())
        if name == "version":
            if _VERSION.value(text, "--version"):
                raise VersionRequested
            continue
        yield BY_ANY_NAME[name].name, (f"--{name}", text)


def _from_environment(
    environ: Mapping[str, str], given: Mapping[str, object], notices: list[str]
) -> dict[str, tuple[str, str]]:
    """Read the ``ETCD_*`` variables, and warn about those that the command line overrides."""
    found: dict[str, tuple[str, str]] = {}
    by_variable = {
        _ENVIRONMENT_PREFIX + name.upper().replace("-", "_"): flag
        for name, flag in BY_ANY_NAME.items()
    }
    for variable, text in environ.items():
        if not variable.startswith(_ENVIRONMENT_PREFIX) or not text:
            continue
        flag = by_variable.get(variable)
        if flag is None:
            if not variable.startswith(_CLIENT_PREFIX):
                notices.append(f"environment variable {variable} is unknown and ignored")
        elif flag.name in given:
            notices.append(f"environment variable {variable} is overridden by --{flag.name}")
        else:
            found[flag.name] = (variable, text)
    return found


def _is_any_set(environ: Mapping[str, str]) -> bool:
    """Return whether any variable is set that would apply without a configuration file."""
    return any(
        variable.startswith(_ENVIRONMENT_PREFIX)
        and not variable.startswith((_CLIENT_PREFIX, "ETCD_CONFIG_FILE"))
        for variable, text in environ.items()
        if text
    )


def _accept(flag: Flag[Any], spelled: str, notices: list[str]) -> None:
    """Reject an unsupported flag, or warn that an ignored flag has no effect."""
    if flag.support is Support.REJECTED:
        raise FlagError(f"{spelled} is not supported: {flag.reason}")
    if flag.support is Support.IGNORED:
        notices.append(f"{spelled} has no effect: {flag.reason}")


# Checks across flags


def _settings(values: Mapping[str, Any], explicit: set[str], notices: list[str]) -> Settings:
    if "listen-client-urls" in explicit and "advertise-client-urls" not in explicit:
        raise FlagError(
            "--advertise-client-urls is required when --listen-client-urls is set explicitly"
        )
    values = _adjusted(values, notices)
    _check_timing(values)
    _check_learners(values)
    period, revisions = _retention(values, notices)
    log_file_bytes, log_backups = _rotation(values)
    gates = {**values["feature-gates"], **_gates_of_flags(values)}
    notices += without_effect(gates)
    on = enabled(gates)
    settings = {
        **fields_of(Settings, values),
        **{field: flag.gate in on for field, flag in flags_of(Settings).items() if flag.gate},
        "data_dir": data_dir(values["data-dir"], values["name"]),
        "feature_gates": tuple(gates.items()),
        "auto_compaction_period_seconds": period,
        "auto_compaction_revisions": revisions,
    }
    return Settings(
        **settings,
        tls=tls(values, notices),
        peer_tls=peer_tls(values, notices),
        local_address=_local_address(values, notices) if "SetMemberLocalAddr" in on else "",
        log_file_bytes=log_file_bytes,
        log_backups=log_backups,
        notices=tuple(notices),
    )


def _gates_of_flags(values: Mapping[str, Any]) -> dict[str, bool]:
    """Return the feature gates that are enabled through their legacy flags."""
    return {
        flag.gate: True
        for flag in FLAGS.values()
        if flag.gate and flag.support is Support.SUPPORTED and values[flag.name]
    }


def _rotation(values: Mapping[str, Any]) -> tuple[int, int]:
    """Return the maximum log file size in bytes and the number of backups, or zeros if disabled."""
    if not values["enable-log-rotation"]:
        return 0, 0
    files = [each for each in values["log-outputs"] if each not in ("default", "stderr", "stdout")]
    if len(files) != 1:
        raise FlagError("--enable-log-rotation requires exactly one file in --log-outputs")
    rotation: tuple[int, int] = values["log-rotation-config-json"]
    return rotation


def _local_address(values: Mapping[str, Any], notices: list[str]) -> str:
    """Return the first address in ``--initial-advertise-peer-urls`` that is routable."""
    for text in values["initial-advertise-peer-urls"]:
        try:
            address = ip_address(url(text).host)
        except ValueError:
            continue
        if not (address.is_loopback or address.is_unspecified):
            return str(address)
    notices.append(
        "unable to set a member local address due to lack of suitable local addresses in"
        " --initial-advertise-peer-urls"
    )
    return ""


def _adjusted(values: Mapping[str, Any], notices: list[str]) -> dict[str, Any]:
    """Replace the out-of-range durations that etcd also replaces."""
    adjusted = dict(values)
    for name in ("grpc-keepalive-min-time", "grpc-keepalive-interval", "grpc-keepalive-timeout"):
        adjusted[name] = max(values[name], 0.0)
    if 0 < values["watch-progress-notify-interval"] < _MIN_PROGRESS_INTERVAL_SECONDS:
        notices.append("--watch-progress-notify-interval is below the minimum; using 100ms")
        adjusted["watch-progress-notify-interval"] = _MIN_PROGRESS_INTERVAL_SECONDS
    return adjusted


def _check_timing(values: Mapping[str, Any]) -> None:
    heartbeat, election = values["heartbeat-interval"], values["election-timeout"]
    if 5 * heartbeat > election:
        raise FlagError(
            f"--election-timeout[{election}ms] should be at least as 5 times as"
            f" --heartbeat-interval[{heartbeat}ms]"
        )
    for name, flag in FLAGS.items():
        if flag.is_duration and values[name] < 0:
            raise FlagError(f"--{name} must not be negative")


def _check_learners(values: Mapping[str, Any]) -> None:
    standby_seconds, election_ms = values["standby-failover"], values["election-timeout"]
    if not standby_seconds:
        return
    if values["learner-auto-promote"]:
        raise FlagError(
            "--learner-auto-promote and --standby-failover are mutually exclusive: the first"
            " promotes every learner, and the second keeps learners on standby"
        )
    if standby_seconds * 1000 < 2 * election_ms:
        raise FlagError(
            f"--standby-failover[{standby_seconds:g}s] must be at least twice as long as"
            f" --election-timeout[{election_ms}ms], the time to detect an unreachable voter"
        )


def _retention(values: Mapping[str, Any], notices: list[str]) -> tuple[float, int]:
    """Parse ``--auto-compaction-retention`` for its mode, and return (seconds, revisions).

    As in etcd, a plain number is decimal even with a leading zero, and revision mode takes a
    duration's nanoseconds as the number of revisions.
    """
    mode, text = values["auto-compaction-mode"], values["auto-compaction-retention"]
    try:
        if re.fullmatch(r"\+?[0-9]+", text):
            number = unsigned(text.lstrip("+0") or "0")
            return (0.0, number) if mode == "revision" else (number * 3600.0, 0)
        seconds = duration(text)
        if seconds < 0:
            raise ValueError("must not be negative")
    except ValueError as error:
        raise FlagError(
            f'invalid value "{text}" for --auto-compaction-retention in {mode} mode: {error}'
        ) from None
    if mode != "revision":
        return seconds, 0
    revisions = round(seconds * 10**9)
    notices.append(
        f"--auto-compaction-retention={text} keeps {revisions} revisions in revision mode;"
        " to compact by age, set --auto-compaction-mode=periodic"
    )
    return 0.0, revisions
