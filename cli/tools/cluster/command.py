"""The ``cluster`` command and its shell, which reads from a terminal or a pipe."""

import signal
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict
from functools import partial
from typing import Final

import click

from ....client.platforms import (
    SHELL_EXPORT,
    SHELL_VARIABLE,
    enable_line_editing,
    split_command_line,
)
from ....server_stub.local.cluster import LocalCluster
from ....server_stub.local.errors import LocalMemberError
from ...exits import BadArguments, Failure
from ...flags import LocalVerb
from ...output import stderr
from ...output.output import Output
from ...program import COMMANDS, run
from ...server_code import server_code
from ...session import Session, with_session
from ...signals import SHUTDOWN_SIGNALS, interrupt_on_shutdown
from ...standard_input import input_lines
from ..screen import wants_json
from .parsing import ALIASES, VERBS, Command, CommandError, completions, parse
from .playground import Playground
from .view import HEADER, MemberView, summary

MAX_SIZE: Final = 9
_PROMPT: Final = "cluster> "
_FOREVER_SECONDS: Final = 1e8


@click.command(cls=LocalVerb, short_help="Start a local cluster and inject faults into it.")
@click.option(
    "--size",
    default=3,
    metavar="COUNT",
    show_default=True,
    help=f"Number of members, 1 to {MAX_SIZE}.",
)
@click.option("--etcd", metavar="PATH", help="Run this etcd binary instead of the bundled server.")
@click.option(
    "--ports", metavar="PORT,...", help="Client ports of the members.  [default: free ports]"
)
@click.argument("flags", nargs=-1, metavar="[-- FLAGS]")
@with_session
def cluster(
    session: Session, size: int, etcd: str | None, ports: str | None, flags: tuple[str, ...]
) -> int:
    """Start a local cluster and inject faults into it.

    Type commands such as 'kill leader' at the prompt, where 'help' lists them, or pipe in a script.
    A script stops at the first command that fails. The members and their data are deleted on exit.

    FLAGS are etcd flags, which are passed to every member.

    \b
    Examples:
      pinwheel cluster --ports 2379,22379,32379
      echo 'kill leader' | pinwheel cluster -- --election-timeout=2000
    """
    wants_json(session.out)  # reject an unsupported format before starting anything
    if not 1 <= size <= MAX_SIZE:
        raise BadArguments(f"--size must be between 1 and {MAX_SIZE}; got {size}")
    client_ports = _parse_ports(ports) if ports else []
    if len(client_ports) > size:
        raise BadArguments(
            f"--ports takes at most one port per member; got {len(client_ports)} for --size={size}"
        )
    local = partial(
        LocalCluster, processes=True, partitions=True, own_groups=True, client_ports=client_ports
    )
    try:
        with (
            server_code(),
            interrupt_on_shutdown(),
            local(*flags, size=size, binary=etcd) as members,
        ):
            return Shell(Playground(members), session.out).run()
    except LocalMemberError as error:
        raise Failure(str(error)) from None


def _parse_ports(ports: str) -> list[int]:
    try:
        numbers = [int(each) for each in ports.split(",")]
    except ValueError:
        numbers = []
    if not numbers or len(set(numbers)) < len(numbers):
        raise BadArguments(f"--ports must be distinct, comma-separated port numbers; got {ports!r}")
    return numbers


def is_regular_command(line: str) -> bool:
    """Return whether a line is a regular ``pinwheel`` command, such as ``put color blue``."""
    first, *rest = line.split() or [""]
    if first in ALIASES or (first in VERBS and not (first == "help" and rest)):
        return False
    return any(name.startswith(first) for names in COMMANDS.values() for name in names)


@contextmanager
def _interruptible() -> Iterator[None]:
    """Make Ctrl-C interrupt only the block, and leave the cluster running."""
    before = {each: signal.getsignal(each) for each in SHUTDOWN_SIGNALS}
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        for number, handler in before.items():  # a command may have replaced any of them
            signal.signal(number, handler)


class Shell:
    """The loop that reads commands, executes them and prints the members."""

    def __init__(self, playground: Playground, out: Output) -> None:
        self._playground = playground
        self._out = out
        self._is_interactive = sys.stdin.isatty()
        self._has_input = False

    def run(self) -> int:
        """Execute commands until the input ends, and return the exit code."""
        self._print_banner()
        self._show(self._playground.wait_until_settled())
        for each in self._lines():
            self._has_input = True
            line = each.lstrip().removeprefix("pinwheel ")  # accept pasted command lines
            try:
                if is_regular_command(line):
                    code = self._run_regular(split_command_line(line))
                    if code and not self._is_interactive:
                        return code
                    continue
                command = parse(line, self._playground.members(), self._playground.partitioned)
                if command.verb == "quit":
                    return 0
                self._execute(command)
            except (CommandError, LocalMemberError, ValueError) as error:
                if not self._is_interactive:
                    raise Failure(f"{line.strip()}: {error}") from None
                stderr.error(str(error))
        if not self._has_input and not self._is_interactive:
            stderr.notice("Stopping the cluster because standard input is empty.")
            stderr.notice("To keep it running until Ctrl-C: echo wait | pinwheel cluster")
        return 0

    def _print_banner(self) -> None:
        if self._out.form == "json":
            return
        self._out.line("The cluster is running. To connect from another terminal:\n")
        name, endpoints = "ETCDCTL_ENDPOINTS", ",".join(self._playground.endpoints)
        self._out.line(f"  {SHELL_EXPORT.format(name=name, value=endpoints)}")
        copy = SHELL_EXPORT.format(
            name="ETCD_PINWHEEL_ENDPOINTS", value=SHELL_VARIABLE.format(name=name)
        )
        self._out.line(f"  {copy}  # for the Python client")
        self._out.line("  pinwheel put color blue\n")
        if self._is_interactive:
            self._out.line(
                "Or type commands here. Try 'put color blue', 'kill leader' or 'help'.\n"
            )

    def _lines(self) -> Iterator[str]:
        if not self._is_interactive:
            yield from input_lines()
            return
        enable_line_editing(lambda line: completions(line, self._playground.names))
        with suppress(EOFError):
            while True:
                yield input(_PROMPT)
        self._out.line()

    def _run_regular(self, words: list[str]) -> int:
        """Run a regular command against this cluster. Ctrl-C interrupts only that command."""
        # Without a scheme, certificates in the ETCDCTL_* variables would enable TLS.
        endpoints = ",".join(f"http://{each}" for each in self._playground.endpoints)
        form = ["-w", "json"] if wants_json(self._out) else []
        with _interruptible():
            return run(["--endpoints", endpoints, *form, *words], "pinwheel")

    def _wait(self, seconds: float) -> None:
        """Sleep. Ctrl-C interrupts only the wait at a prompt, but stops a whole script."""
        if not self._is_interactive:
            return time.sleep(seconds)
        try:
            with _interruptible():
                self._out.line("Press Ctrl-C to stop waiting.")
                time.sleep(seconds)
        except KeyboardInterrupt:
            self._out.line()
        return None

    def _execute(self, command: Command) -> None:
        if command.verb == "help":
            return self._help()
        if command.verb == "wait":
            return self._wait(_FOREVER_SECONDS if command.seconds is None else command.seconds)
        if command.verb == "status":
            return self._show(self._playground.members())
        message = self._playground.execute(command)
        if command.verb == "log":
            return self._out.line(message)
        if message and self._out.form == "json":
            stderr.notice(message)  # keep standard output parsable
        elif message:
            self._out.line(message)
        return self._show(self._playground.wait_until_settled())

    def _help(self) -> None:
        for verb, (arguments, text) in VERBS.items():
            self._out.line(f"  {f'{verb} {arguments}':<21}{text}")
        self._out.line("\nMEMBER is a member's name, or leader, follower, learner or all.")
        self._out.line("Other pinwheel commands work here too, such as 'put color blue'.")

    def _show(self, members: list[MemberView]) -> None:
        if self._out.form == "json":
            self._out.json({"members": [asdict(member) for member in members]})
            return
        self._out.table(HEADER, [member.row for member in members])
        self._out.line(summary(members))
