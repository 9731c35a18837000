"""Go-style flag syntax and the global options, as in etcdctl.

etcdctl accepts ``--prefix=true`` and ``-w=json``, and takes global options before or after the
command. click does neither, so every command derives from :class:`GoFlags`.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final
lazy from difflib import get_close_matches

import click
from click.core import ParameterSource
from click.types import IntParamType

from .exits import BadArguments
from .output.releases import LATEST, RELEASES
lazy from ..base.text.go_syntax import boolean, duration
lazy from .output.output import FORMATS

ETCDCTL: Final = "etcdctl"
"""The program name under which the CLI acts as a drop-in replacement for etcdctl."""


class Duration(click.ParamType[float]):
    """A Go duration such as ``1m30s`` or ``500ms``, converted to seconds."""

    name = "duration"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        if isinstance(value, int | float):
            return float(value)
        try:
            seconds = duration(str(value))
        except ValueError:
            seconds = -1.0
        if seconds < 0:
            self.fail(f"must be a duration such as 5s, 500ms or 1m30s; got {value!r}", param, ctx)
        return seconds


DURATION: Final = Duration()


class Int64(IntParamType):
    """A signed 64-bit integer, as in etcd's API."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        number: int = super().convert(value, param, ctx)
        if not -(2**63) <= number < 2**63:
            self.fail(f"must be a 64-bit integer; got {value}", param, ctx)
        return number


INT64: Final = Int64()


class Size(IntParamType):
    """A message size limit in bytes. As in etcdctl, 0 means no limit."""

    name = "size"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        number: int = super().convert(value, param, ctx)
        return min(max(number, 0), 2**31 - 1)


SIZE: Final = Size()

FILE: Final = click.Path(readable=False)
"""A path, for shell completion. It is not validated, because each command does that itself."""


def _complete_format(ctx: click.Context, param: click.Parameter, incomplete: str) -> list[str]:
    """Complete the name of an output format."""
    return [each for each in FORMATS if each.startswith(incomplete)]


def completing(*words: str) -> Callable[[click.Context, click.Parameter, str], list[str]]:
    """Return a shell completion callback that offers these words."""
    return lambda ctx, param, incomplete: [each for each in words if each.startswith(incomplete)]


_flag = partial(click.Option, is_flag=True)
_option = partial(click.Option, type=str)
_file = partial(click.Option, type=FILE, metavar="FILE")
_duration = partial(click.Option, type=DURATION)
_size = partial(click.Option, type=SIZE, metavar="BYTES")


def reject_empty(ctx: click.Context, param: click.Parameter, path: str | None) -> str | None:
    """Reject an empty TLS flag, as etcdctl does. Ignoring it could select plaintext."""
    if path == "":
        raise BadArguments(f"{param.opts[0]} is empty; pass a file, or omit the flag")
    return path


def _join_repeated(ctx: click.Context, param: click.Parameter, lists: Sequence[str]) -> str | None:
    """Join the values of a repeated flag into one comma-separated list."""
    return ",".join(lists) if lists else None


def connection_flags() -> list[click.Option]:
    """Return the global options. Each can also be set with an ``ETCDCTL_<FLAG>`` variable."""
    options = [*_endpoint_options(), *_security_options(), *_limit_options(), *_output_options()]
    for option in options:
        assert option.name is not None
        option.envvar = f"ETCDCTL_{option.name.upper()}"
        option.allow_from_autoenv = True
    return options


def _endpoint_options() -> list[click.Option]:
    return [
        _option(
            ["--endpoints"],
            multiple=True,
            callback=_join_repeated,
            metavar="URLS",
            help="Comma-separated endpoints, or an etcd:// connection URL."
            "  [default: 127.0.0.1:2379]",
        ),
        _file(["--config"], help="TOML, YAML or JSON file with client settings."),
        _option(
            ["-d", "--discovery-srv"],
            metavar="DOMAIN",
            help="Discover the endpoints from this domain's SRV records.",
        ),
        _option(["--discovery-srv-name"], metavar="NAME", help="Suffix of the SRV service name."),
        _flag(
            ["--insecure-discovery"],
            help="Allow credentials for plaintext SRV records, as etcdctl's commands do by default."
            " Pass --insecure-discovery=false to discover only TLS endpoints.",
        ),
    ]


def _security_options() -> list[click.Option]:
    return [
        _file(["--cacert"], callback=reject_empty, help="CA certificates to trust (PEM)."),
        _file(["--cert"], callback=reject_empty, help="Client certificate (PEM)."),
        _file(
            ["--key"], callback=reject_empty, help="Private key of the client certificate (PEM)."
        ),
        _flag(
            ["--insecure-skip-tls-verify"],
            help="Do not verify server certificates. Use only for testing.",
        ),
        _flag(
            ["--insecure-transport"],
            help="Pass --insecure-transport=false to use TLS even without certificate flags.",
        ),
        _option(
            ["--user"],
            metavar="NAME[:PASSWORD]",
            help="User to log in as. Prompts for the password if none is given.",
        ),
        _option(["--password"], metavar="PASSWORD", help="Password for --user."),
        _option(
            ["--auth-jwt-token"], metavar="TOKEN", help="Pre-issued token to use instead of --user."
        ),
    ]


def _limit_options() -> list[click.Option]:
    return [
        _duration(["--command-timeout"], help="Timeout for short commands.  [default: 5s]"),
        _duration(["--dial-timeout"], help="Timeout for connecting.  [default: 3s]"),
        _duration(["--keepalive-time"], help="Interval between keepalive pings, at least 10s."),
        _duration(["--keepalive-timeout"], help="Timeout for a keepalive ping.  [default: 5s]"),
        _size(["--max-request-bytes"], help="Maximum size of a request."),
        _size(["--max-recv-bytes"], help="Maximum size of a response."),
    ]


def _output_options() -> list[click.Option]:
    return [
        _option(
            ["-w", "--write-out"],
            shell_complete=_complete_format,
            metavar="FORMAT",
            help="Output format: simple, table, json, fields or protobuf.  [default: simple]",
        ),
        _flag(["--hex"], help="Print keys, values and IDs in hexadecimal."),
        click.Option(
            ["--output-version"],
            type=click.Choice(RELEASES),
            help=f"Match the output of this etcdctl release.  [default: {LATEST}]",
        ),
        _flag(["--debug"], help="Enable the client's debug log."),
    ]


_SET_TO_FALSE: Final = "etcd_pinwheel.set_to_false"
_TYPED: Final = "etcd_pinwheel.typed"
_FROM_VARIABLES: Final = "etcd_pinwheel.from_variables"
_OVERRIDES: Final = {
    "user": "auth_jwt_token",
    "password": "auth_jwt_token",
    "endpoints": "discovery_srv",
    "discovery_srv": "endpoints",
}
"""Mutually exclusive options. If the first is on the command line, the environment variable of the
second is ignored."""
_CONNECTION: Final = connection_flags()
_CONNECTION_NAMES: Final = frozenset(option.name for option in _CONNECTION)


class GoFlags(click.Command):
    """A command that accepts Go-style flags, and collects the global options for the session."""

    connects = True
    """Whether the command uses the connection options, so that its help refers to them."""

    def get_params(self, ctx: click.Context) -> list[click.Parameter]:
        own = super().get_params(ctx)
        taken = {name for param in own for name in param.opts}
        return [*own, *(each for each in _CONNECTION if not taken & set(each.opts))]

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        options = [each for each in self.get_params(ctx) if isinstance(each, click.Option)]
        is_group = isinstance(self, click.Group)
        translated, false_flags = to_click_syntax(args, options, stops_at_command=is_group)
        try:
            rest = super().parse_args(ctx, translated)
        except click.BadParameter as error:
            if isinstance(option := error.param, click.Option) and option in _CONNECTION:
                source = ctx.get_parameter_source(option.name or "")
                if source is ParameterSource.ENVIRONMENT:
                    error.param_hint = str(option.envvar)
            raise
        for name in false_flags:
            ctx.params[name] = False
        ctx.meta[_SET_TO_FALSE] = false_flags
        self._collect(ctx, false_flags)
        return rest

    def _collect(self, ctx: click.Context, false_flags: Sequence[str]) -> None:
        """Move the global options from the command's parameters to the session's flags."""
        session_flags: dict[str, Any] = ctx.ensure_object(dict)
        typed: set[str | None] = ctx.meta.setdefault(_TYPED, set())  # shared with parent commands
        from_variables: set[str | None] = ctx.meta.setdefault(_FROM_VARIABLES, set())
        own = {param.name for param in self.params}
        for name in _CONNECTION_NAMES - own:
            value = ctx.params.pop(name, None)
            source = ctx.get_parameter_source(name or "")
            if name in false_flags or source is ParameterSource.COMMANDLINE:
                session_flags[name or ""] = value
                from_variables.discard(name)
                if value:  # a script may pass an unset variable
                    typed.add(name)
            elif source is ParameterSource.ENVIRONMENT and name not in session_flags:
                session_flags[name or ""] = value
                from_variables.add(name)
        for name, other in _OVERRIDES.items():
            if name in typed and other not in typed:
                session_flags.pop(other, None)
                from_variables.discard(other)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the command's own options, and refer to ``pinwheel options`` for the others."""
        own = [each.get_help_record(ctx) for each in self.params if isinstance(each, click.Option)]
        if records := [record for record in own if record]:
            with formatter.section("Options"):
                formatter.write_dl(records)
        if self.connects:
            command = f"{ctx.find_root().info_name} options"
            formatter.write_paragraph()
            formatter.write_text(f"Run '{command}' for the global options, such as --endpoints.")


def write_connection_flags(context: click.Context, formatter: click.HelpFormatter) -> None:
    """Write the help section for the global options."""
    records = [option.get_help_record(context) for option in _CONNECTION]
    with formatter.section("Global options (also read from ETCDCTL_<FLAG> variables)"):
        formatter.write_dl([record for record in records if record])


def connection_flags_in(context: click.Context) -> list[str]:
    """Return the names of the global options on one command's command line."""
    return [
        option.opts[-1].lstrip("-")
        for option in _CONNECTION
        if context.get_parameter_source(option.name or "") is ParameterSource.COMMANDLINE
    ]


def typed_connection_flags(context: click.Context) -> set[str]:
    """Return the parameter names of the global options typed before or after any command."""
    return set(context.meta.get(_TYPED, ()))


def flag_variables(context: click.Context) -> dict[str, str]:
    """Return the ``ETCDCTL_*`` variables that take effect, by the parameter name of their flag."""
    used = context.meta.get(_FROM_VARIABLES, ())
    return {str(each.name): str(each.envvar) for each in _CONNECTION if each.name in used}


def to_click_syntax(
    args: Sequence[str], options: Sequence[click.Option], *, stops_at_command: bool = False
) -> tuple[list[str], list[str]]:
    """Translate Go-style flags such as ``--flag=true`` and ``-w=json`` to click's syntax.

    Args:
        args: The command line.
        options: The options of the command.
        stops_at_command: Whether to leave everything from the first positional argument unchanged.

    Returns:
        The translated command line, and the names of the flags that were set to false.
    """
    by_name = {name: option for option in options for name in option.opts}
    translated: list[str] = []
    false_flags: list[str] = []
    is_value = False
    for at, word in enumerate(args):
        if is_value:  # a value such as a password may look like a flag
            translated.append(word)
            is_value = False
            continue
        if word == "--" or (stops_at_command and not word.startswith("-")):
            return [*translated, *args[at:]], false_flags
        name, equals, value = word.partition("=")
        option = by_name.get(name)
        if option is None:
            translated.append(word)
        elif not option.is_flag:
            is_value = not equals
            translated += [name, value] if equals and not name.startswith("--") else [word]
        elif not equals or _is_true(value, option):
            translated.append(name)
            false_flags = [each for each in false_flags if each != option.name]  # the last use wins
        else:
            false_flags.append(option.name or "")
    return translated, false_flags


def _is_true(value: str, option: click.Option) -> bool:
    try:
        return boolean(value)
    except ValueError:
        raise click.BadParameter(f"must be true or false; got {value!r}", param=option) from None


def is_set_to_false(name: str) -> bool:
    """Return whether a flag of the current command was explicitly set to false."""
    return name in click.get_current_context().meta[_SET_TO_FALSE]


def is_etcdctl() -> bool:
    """Return whether the program was started under the name ``etcdctl``."""
    return click.get_current_context().find_root().info_name == ETCDCTL


class Verb(GoFlags):
    """A command without subcommands."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            if error.option_name.startswith("--"):
                raise
            hint = "Put -- before arguments that start with a dash."
            raise click.UsageError(f"{error.format_message()} {hint}", ctx) from None


class LocalVerb(Verb):
    """A command that never connects to the cluster that the global options describe."""

    connects = False


class VerbWithCommand(GoFlags):
    """A command that runs an external program.

    The ``command`` parameter receives the words after ``--``, or None if there is no ``--``.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        at = args.index("--") if "--" in args else len(args)
        try:
            rest = super().parse_args(ctx, args[:at])
        except click.NoSuchOption as error:
            message = f"{error.format_message()} Put -- before a command that has flags."
            raise click.UsageError(message, ctx) from None
        ctx.params["command"] = tuple(args[at + 1 :]) if at < len(args) else None
        if ctx.params["command"] == () and not ctx.resilient_parsing:
            raise BadArguments("expected a command after --")
        return rest

    def collect_usage_pieces(self, ctx: click.Context) -> list[str]:
        return [*super().collect_usage_pieces(ctx), "[-- COMMAND ...]"]


class Verbs(GoFlags, click.Group):
    """A group of subcommands, such as ``member``."""

    command_class = Verb

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if not args and self.no_args_is_help and not ctx.resilient_parsing:
            click.echo(ctx.get_help())  # click would exit with code 2
            ctx.exit()
        return super().parse_args(ctx, args)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.format_commands(ctx, formatter)
        GoFlags.format_options(self, ctx, formatter)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find a command by its name or, as in etcdctl, by a unique prefix."""
        word, *rest = args
        names = self.list_commands(ctx)
        matches = [name for name in names if name.startswith(word)]
        if word not in names and len(matches) != 1:
            if ctx.resilient_parsing:  # an error would break shell completion
                return None, None, rest
            hint = _suggestion(word, names)
            raise click.UsageError(f"unknown command {word!r} for {ctx.command_path!r}{hint}")
        return super().resolve_command(ctx, [word if word in names else matches[0], *rest])


def _suggestion(word: str, names: Sequence[str]) -> str:
    close = get_close_matches(word, names, n=1)
    return f"; did you mean {close[0]!r}?" if close else ""
