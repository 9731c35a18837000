"""Flags as etcdctl takes them: Go's spelling, and the flags that every command has.

etcdctl accepts ``--prefix=true``, ``-w=json``, and the flags about the connection before or after
the command. click does not by itself, so the commands here are of click's classes with
:class:`GoFlags`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import click
from click.core import ParameterSource
from click.types import IntParamType

from .exits import BadArguments
from .output.releases import LATEST, RELEASES

ETCDCTL: Final = "etcdctl"
"""The name under which the program takes etcdctl's place."""

if TYPE_CHECKING:
    _SecondsType = click.ParamType[float]
else:
    _SecondsType = click.ParamType  # older versions of click cannot be told the type


class Duration(_SecondsType):
    """Go's durations, e.g. ``1m30s`` or ``500ms``, as seconds."""

    name = "duration"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        if isinstance(value, int | float):
            return float(value)
        from ..server_stub.go_syntax import duration

        try:
            seconds = duration(str(value))
        except ValueError:
            seconds = -1.0
        if seconds < 0:
            self.fail(f"{value!r} is no duration: write it as 5s, 500ms or 1m30s", param, ctx)
        return seconds


DURATION: Final = Duration()


class Int64(IntParamType):
    """A whole number as etcd has them, which Python's may exceed."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        number: int = super().convert(value, param, ctx)
        if not -(2**63) <= number < 2**63:
            self.fail(f"{value} has more than 64 bits", param, ctx)
        return number


INT64: Final = Int64()


class Size(IntParamType):
    """The most bytes that a message may have; 0, as for etcdctl: any number."""

    name = "size"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        number: int = super().convert(value, param, ctx)
        return min(max(number, 0), 2**31 - 1)


SIZE: Final = Size()

FILE: Final = click.Path(readable=False)
"""The path of a file or directory, for completion: the commands themselves look what is there."""


def _formats(ctx: click.Context, param: click.Parameter, begun: str) -> list[str]:
    """Complete the name of an output format."""
    from .output.output import FORMATS

    return [each for each in FORMATS if each.startswith(begun)]


def completing(*words: str) -> Callable[[click.Context, click.Parameter, str], list[str]]:
    """Return what completes a value that is one of these words."""
    return lambda ctx, param, begun: [each for each in words if each.startswith(begun)]


_flag = partial(click.Option, is_flag=True)
_option = partial(click.Option, type=str)
_file = partial(click.Option, type=FILE)


def _joined(ctx: click.Context, param: click.Parameter, lists: Sequence[str]) -> str | None:
    """Join lists that were given one by one, each after the flag's name."""
    return ",".join(lists) or None


def connection_flags() -> list[click.Option]:
    """Return the flags that every command has; a variable ``ETCDCTL_<FLAG>`` sets them, too."""
    made = [
        _option(
            ["--endpoints"],
            multiple=True,
            callback=_joined,
            help="Comma-separated client addresses, or an etcd:// connection URL.",
        ),
        _file(["--config"], help="A TOML file with the client's settings."),
        _file(["--cacert"], help="The certificate authorities to trust, a PEM file."),
        _file(["--cert"], help="The client's certificate, a PEM file."),
        _file(["--key"], help="Its key, a PEM file."),
        _flag(
            ["--insecure-skip-tls-verify"],
            help="Trust the servers' certificates unchecked: for tests only.",
        ),
        _flag(["--insecure-transport"], help="=false: with TLS, also without a certificate."),
        _option(["--user"], help="The user, as name or name:password; else the password is asked."),
        _option(["--password"], help="The user's password."),
        _option(["--auth-jwt-token"], help="A ready token, in place of a user and a password."),
        click.Option(["--command-timeout"], type=DURATION, help="For short commands.  [5s]"),
        click.Option(["--dial-timeout"], type=DURATION, help="For a connection.  [3s]"),
        click.Option(
            ["--keepalive-time"], type=DURATION, help="How often to ping a member, from 10s on."
        ),
        click.Option(["--keepalive-timeout"], type=DURATION, help="For its answer.  [5s]"),
        click.Option(["--max-request-bytes"], type=SIZE, help="The largest request to send."),
        click.Option(["--max-recv-bytes"], type=SIZE, help="The largest answer to take."),
        _option(["-d", "--discovery-srv"], help="The domain whose SRV records list the members."),
        _option(["--discovery-srv-name"], help="The suffix of the service's name in them."),
        _flag(["--insecure-discovery"], help="=false: use only those with TLS."),
        _option(
            ["-w", "--write-out"],
            shell_complete=_formats,
            help="The output format: simple, table, json, fields or protobuf.",
        ),
        _flag(["--hex"], help="Print keys, values and ids as hexadecimal numbers."),
        click.Option(
            ["--output-version"],
            type=click.Choice(RELEASES),
            help=f"Print what etcdctl of this release prints.  [{LATEST}]",
        ),
        _flag(["--debug"], help="Log what the client does."),
    ]
    for option in made:
        assert option.name is not None
        option.envvar = f"ETCDCTL_{option.name.upper()}"
        option.allow_from_autoenv = True
    return made


_DENIED: Final = "etcd_pinwheel.denied"
_TYPED: Final = "etcd_pinwheel.typed"
_INSTEAD_OF: Final = {
    "user": "auth_jwt_token",
    "password": "auth_jwt_token",
    "endpoints": "discovery_srv",
    "discovery_srv": "endpoints",
}
"""Flags that exclude another one. A typed one counts, and not the variable of the other."""
_CONNECTION: Final = connection_flags()
_CONNECTION_NAMES: Final = frozenset(option.name for option in _CONNECTION)


class GoFlags(click.Command):
    """Reads flags in Go's spelling, and collects those about the connection for the session."""

    def get_params(self, ctx: click.Context) -> list[click.Parameter]:
        own = super().get_params(ctx)
        taken = {name for param in own for name in param.opts}
        return [*own, *(each for each in _CONNECTION if not taken & set(each.opts))]

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        options = [each for each in self.get_params(ctx) if isinstance(each, click.Option)]
        is_group = isinstance(self, click.Group)
        written, denied = as_click_writes(args, options, stops_at_command=is_group)
        rest = super().parse_args(ctx, written)
        for name in denied:
            ctx.params[name] = False
        ctx.meta[_DENIED] = denied
        self._collect(ctx, denied)
        return rest

    def _collect(self, ctx: click.Context, denied: Sequence[str]) -> None:
        """Move the flags about the connection from the command's to the session's."""
        session_flags: dict[str, Any] = ctx.ensure_object(dict)
        typed: set[str | None] = ctx.meta.setdefault(_TYPED, set())  # also before the command
        own = {param.name for param in self.params}
        for name in _CONNECTION_NAMES - own:
            value = ctx.params.pop(name, None)
            source = ctx.get_parameter_source(name or "")
            if name in denied or source is ParameterSource.COMMANDLINE:
                session_flags[name or ""] = value
                typed |= {name} if value else set()  # an empty one is a script's empty variable
            elif source is ParameterSource.ENVIRONMENT:
                session_flags.setdefault(name or "", value)
        for name, other in _INSTEAD_OF.items():
            if name in typed and other not in typed:
                session_flags.pop(other, None)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Show the command's own flags; ``pinwheel --help`` has those of all commands."""
        own = [each.get_help_record(ctx) for each in self.params if isinstance(each, click.Option)]
        if records := [record for record in own if record]:
            with formatter.section("Options"):
                formatter.write_dl(records)
        name = ctx.find_root().info_name
        formatter.write_paragraph()
        formatter.write_text(f"{name} --help lists the flags of all commands: --endpoints, ...")


def write_connection_flags(context: click.Context, formatter: click.HelpFormatter) -> None:
    """Explain the flags that every command has."""
    records = [option.get_help_record(context) for option in _CONNECTION]
    with formatter.section("Flags of all commands, also as variables ETCDCTL_<FLAG>"):
        formatter.write_dl([record for record in records if record])


def connection_flags_in(context: click.Context) -> list[str]:
    """Return the names of the flags about the connection that a command line has."""
    return [
        option.opts[-1].lstrip("-")
        for option in _CONNECTION
        if context.get_parameter_source(option.name or "") is ParameterSource.COMMANDLINE
    ]


def typed_connection_flags(context: click.Context) -> set[str]:
    """Return the parameter names of the connection flags typed before or after any command."""
    return set(context.meta.get(_TYPED, ()))


def as_click_writes(
    args: Sequence[str], options: Sequence[click.Option], *, stops_at_command: bool = False
) -> tuple[list[str], list[str]]:
    """Translate ``--flag=true`` and ``-w=json``; return the names of flags that are ``=false``.

    ``stops_at_command``: leave everything from the first argument on as it is.
    """
    by_name = {name: option for option in options for name in option.opts}
    written: list[str] = []
    denied: list[str] = []
    is_value = False
    for at, word in enumerate(args):
        if is_value:  # a value such as a password may look like a flag
            written.append(word)
            is_value = False
            continue
        if word == "--" or (stops_at_command and not word.startswith("-")):
            return [*written, *args[at:]], denied
        name, equals, value = word.partition("=")
        option = by_name.get(name)
        if option is None:
            written.append(word)
        elif not option.is_flag:
            is_value = not equals
            written += [name, value] if equals and not name.startswith("--") else [word]
        elif not equals or _is_true(value, option):
            written.append(name)
            denied = [each for each in denied if each != option.name]  # the last use wins
        else:
            denied.append(option.name or "")
    return written, denied


def _is_true(value: str, option: click.Option) -> bool:
    from ..server_stub.go_syntax import boolean

    try:
        return boolean(value)
    except ValueError:
        told = f"{value!r} is neither true nor false"
        raise click.BadParameter(told, param=option) from None


def is_denied(name: str) -> bool:
    """Return whether a flag of the present command was given, as ``=false``."""
    return name in click.get_current_context().meta[_DENIED]


def is_etcdctl() -> bool:
    """Return whether the program was started under that name."""
    return click.get_current_context().find_root().info_name == ETCDCTL


class Verb(GoFlags):
    """A command."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            if error.option_name.startswith("--"):
                raise
            told = "Write -- before arguments that begin with a dash."
            raise click.UsageError(f"{error.format_message()} {told}", ctx) from None


class VerbWithCommand(GoFlags):
    """A command that runs another one, given after ``--``, which it gets as ``command``.

    None: there is no ``--``.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        at = args.index("--") if "--" in args else len(args)
        try:
            rest = super().parse_args(ctx, args[:at])
        except click.NoSuchOption as error:
            told = f"{error.format_message()} Write -- before a command with flags."
            raise click.UsageError(told, ctx) from None
        ctx.params["command"] = tuple(args[at + 1 :]) if at < len(args) else None
        if ctx.params["command"] == () and not ctx.resilient_parsing:
            raise BadArguments("there is no command after --")
        return rest

    def collect_usage_pieces(self, ctx: click.Context) -> list[str]:
        return [*super().collect_usage_pieces(ctx), "[-- COMMAND ...]"]


class Verbs(GoFlags, click.Group):
    """A command with commands of its own, such as ``member``."""

    command_class = Verb

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if not args and self.no_args_is_help and not ctx.resilient_parsing:
            click.echo(ctx.get_help())  # click itself would end with exit code 2
            ctx.exit()
        return super().parse_args(ctx, args)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.format_commands(ctx, formatter)
        GoFlags.format_options(self, ctx, formatter)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find a command by its name or, as etcdctl does, by a beginning that only it has."""
        word, *rest = args
        names = self.list_commands(ctx)
        begun = [name for name in names if name.startswith(word)]
        if word not in names and len(begun) != 1:
            if ctx.resilient_parsing:  # a shell completes words: an error would be in its way
                return None, None, rest
            near = _near(word, names)
            raise click.UsageError(f"unknown command {word!r} for {ctx.command_path!r}{near}")
        return super().resolve_command(ctx, [word if word in names else begun[0], *rest])


def _near(word: str, names: Sequence[str]) -> str:
    from difflib import get_close_matches

    close = get_close_matches(word, names, n=1)
    return f"; did you mean {close[0]!r}?" if close else ""
