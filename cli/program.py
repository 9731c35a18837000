"""The root command: its subcommands by topic, and the mapping of errors to exit codes.

A subcommand's module is imported on first use, to keep startup fast.
"""

import warnings
from collections.abc import Sequence
from contextlib import suppress
from functools import cache
from importlib import import_module
from pathlib import PurePath
from typing import Any, Final

import click

from ..client.errors import EtcdError
from . import exits
from .flags import ETCDCTL, Verbs, write_connection_flags
from .output import stderr
from .signals import Terminated
lazy from .verbs.version import show

COMMANDS: Final = {
    "Keys": {
        "get": "verbs.get",
        "put": "verbs.put",
        "del": "verbs.delete:delete",
        "txn": "verbs.txn",
        "watch": "verbs.watch",
        "compaction": "verbs.compaction",
    },
    "Leases, locks and elections": {
        "lease": "verbs.lease",
        "lock": "verbs.lock",
        "elect": "verbs.elect",
        "once": "verbs.once",
    },
    "Cluster": {
        "endpoint": "verbs.endpoint",
        "member": "verbs.member",
        "move-leader": "verbs.move_leader",
        "migrate": "tools.migrate.command",
        "alarm": "verbs.alarm",
        "check": "verbs.check",
        "defrag": "verbs.defrag",
        "snapshot": "verbs.snapshot",
        "make-mirror": "verbs.make_mirror",
        "downgrade": "verbs.downgrade",
    },
    "Authentication": {
        "auth": "verbs.auth",
        "user": "verbs.user",
        "role": "verbs.role",
    },
    "Applications": {
        "console": "tools.console.command",
        "services": "tools.services",
        "settings": "tools.settings.command",
    },
    "Diagnostics": {
        "doctor": "tools.doctor",
        "failover": "tools.failover.command",
    },
    "Local servers": {
        "serve": "tools.serve",
        "cluster": "tools.cluster.command",
        "bench": "tools.bench",
    },
    "Other": {
        "options": "verbs.options",
        "version": "verbs.version",
        "completion": "verbs.completion",
        "help": "verbs.help:help_",
    },
}
"""The module of each command, by topic.

The function has the command's name, with ``_`` for ``-``, unless another name follows a colon.
"""


class Program(Verbs):
    """The root command, ``pinwheel``. It can also be installed under the name ``etcdctl``."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [name for commands in COMMANDS.values() for name in commands]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        for commands in COMMANDS.values():
            if location := commands.get(cmd_name):
                module, _, function = location.partition(":")
                loaded = import_module(f"{__package__}.{module}")
                found: click.Command = getattr(loaded, function or cmd_name.replace("-", "_"))
                return found
        return None

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for topic, names in COMMANDS.items():
            with formatter.section(topic):
                commands = ((name, self.get_command(ctx, name)) for name in names)
                formatter.write_dl(
                    [(name, found.get_short_help_str(60)) for name, found in commands if found]
                )

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.format_commands(ctx, formatter)
        write_connection_flags(ctx, formatter)


def _show_version(ctx: click.Context, param: click.Parameter, is_requested: bool) -> None:
    if is_requested:
        show()
        ctx.exit()


program: Final = Program(
    name="pinwheel",
    help="Manage etcd keys, members and users with etcdctl's commands and flags.",
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    no_args_is_help=True,
    params=[
        click.Option(
            ["--version"], is_flag=True, is_eager=True, expose_value=False, callback=_show_version
        )
    ],
)


def run(argv: Sequence[str], name: str) -> int:
    """Run a command line and return the exit code."""
    with warnings.catch_warnings():
        # A command may create several clients, which have the same reason to warn
        show_once = cache(stderr.warning)
        # The source line of a warning means nothing to a CLI user
        warnings.showwarning = lambda message, *_, **__: show_once(str(message))
        return _run(argv, name)


def _run(argv: Sequence[str], name: str) -> int:
    try:
        return _exit_code(program.main(list(argv), prog_name=name, standalone_mode=False))
    except click.exceptions.Exit as request:
        return request.exit_code
    except click.Abort as abort:  # click converts KeyboardInterrupt to Abort
        cause = abort.__cause__
        return cause.exit_code if isinstance(cause, Terminated) else exits.INTERRUPTED
    except exits.ReaderGone:
        exits.discard_output()
        return 0
    except exits.Failure as failure:
        return _fail(str(failure), failure.exit_code)
    except click.ClickException as error:
        return _fail(error.format_message(), exits.ERROR)
    except EtcdError as error:
        return _fail(exits.error_message(error), exits.exit_code_for(error))
    except OSError as error:
        return _fail(exits.file_error_message(error), exits.ERROR)


def _exit_code(result: Any) -> int:
    return result if type(result) is int else 0


def _fail(message: str, exit_code: int) -> int:
    with suppress(OSError):  # the terminal has hung up, or the reader has gone
        stderr.error(message)
    return exit_code


def name_of(path: str) -> str:
    """Return the program name for the path in ``argv[0]``."""
    stem = PurePath(path).stem
    return ETCDCTL if stem == ETCDCTL else "pinwheel"
