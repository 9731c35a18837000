"""The program: its commands by subject, and how errors end it.

A command's module is imported when the command is used, so that each starts quickly.
"""

from __future__ import annotations

import os
import sys
import warnings
from collections.abc import Sequence
from importlib import import_module
from pathlib import PurePath
from typing import Any, Final

import click

from ..client.errors import EtcdError
from . import exits
from .flags import ETCDCTL, Verbs, write_connection_flags
from .output import stderr
from .signals import Terminated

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
    "Users": {
        "auth": "verbs.auth",
        "user": "verbs.user",
        "role": "verbs.role",
    },
    "Applications": {
        "console": "tools.console.command",
        "services": "tools.services",
        "settings": "tools.settings.command",
    },
    "Trouble": {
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
"""Commands by subject, and the modules that define them.

A command's function has its name, with ``_`` for ``-``, unless another one is given after a colon.
"""


class Program(Verbs):
    """``pinwheel``, or ``etcdctl`` if it was started under that name."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [name for commands in COMMANDS.values() for name in commands]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        for commands in COMMANDS.values():
            if place := commands.get(cmd_name):
                module, _, function = place.partition(":")
                loaded = import_module(f"{__package__}.{module}")
                found: click.Command = getattr(loaded, function or cmd_name.replace("-", "_"))
                return found
        return None

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for subject, names in COMMANDS.items():
            with formatter.section(subject):
                commands = ((name, self.get_command(ctx, name)) for name in names)
                formatter.write_dl(
                    [(name, found.get_short_help_str(60)) for name, found in commands if found]
                )

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.format_commands(ctx, formatter)
        write_connection_flags(ctx, formatter)


def _show_version(ctx: click.Context, param: click.Parameter, is_wanted: bool) -> None:
    if is_wanted:
        from .verbs.version import show

        show()
        ctx.exit()


program: Final = Program(
    name="pinwheel",
    help="Work with etcd: its keys, members and users. The commands and flags are etcdctl's.",
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    no_args_is_help=True,
    params=[
        click.Option(
            ["--version"], is_flag=True, is_eager=True, expose_value=False, callback=_show_version
        )
    ],
)


def run(argv: Sequence[str], name: str) -> int:
    """Run a command line; return the exit code."""
    with warnings.catch_warnings():
        warnings.showwarning = _warn
        return _run(argv, name)


def _warn(message: Warning | str, *_: object, **__: object) -> None:
    """Write a warning of the client's as a sentence. The line of code is not the user's."""
    stderr.warning(str(message))


def _run(argv: Sequence[str], name: str) -> int:
    try:
        return _code(program.main(list(argv), prog_name=name, standalone_mode=False))
    except click.exceptions.Exit as asked:
        return asked.exit_code
    except click.Abort as ended:  # what click makes of KeyboardInterrupt
        return exits.TERMINATED if isinstance(ended.__cause__, Terminated) else exits.INTERRUPTED
    except exits.ReaderGone:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # for what is left
        return 0
    except exits.Failure as failure:
        return _ended(str(failure), failure.exit_code)
    except click.ClickException as error:
        return _ended(error.format_message(), exits.ERROR)
    except EtcdError as error:
        return _ended(exits.explained(error), exits.code_of(error))
    except OSError as error:
        return _ended(exits.about_file(error), exits.ERROR)


def _code(result: Any) -> int:
    return result if type(result) is int else 0


def _ended(message: str, exit_code: int) -> int:
    stderr.error(message)
    return exit_code


def name_of(path: str) -> str:
    """Return the name that the program was started under."""
    stem = PurePath(path).stem
    return ETCDCTL if stem == ETCDCTL else "pinwheel"
