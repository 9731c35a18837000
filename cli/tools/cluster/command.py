"""Starts a local cluster, and reads what to do to it, from a prompt or a pipe."""

from __future__ import annotations

import shlex
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict
from functools import partial
from typing import Final

import click

from ....server_stub.local.cluster import LocalCluster
from ....server_stub.local.errors import LocalMemberError
from ...exits import BadArguments, Failure
from ...flags import Verb
from ...output import stderr
from ...output.output import Output
from ...program import COMMANDS, run
from ...server_code import server_code
from ...session import Session, with_session
from ...signals import ENDING, ended_by_signals
from ...standard_input import input_lines
from ..screen import wants_json
from .orders import ORDERS, BadOrder, Order, completions, understood
from .playground import Playground
from .view import HEADER, MemberView, summary

MAX_SIZE: Final = 9
_PROMPT: Final = "cluster> "
_FOR_EVER: Final = 1e8


@click.command(
    cls=Verb,
    short_help="Start a local cluster to play with.",
    epilog="Commands come from the terminal or a pipe, where the first that fails ends all:"
    " echo 'kill leader' | pinwheel cluster",
)
@click.option("--size", default=3, show_default=True, help="The number of members.")
@click.option("--etcd", metavar="PATH", help="Run this etcd instead of the bundled server.")
@click.option(
    "--ports", metavar="PORT,...", help="The members' client ports.  [default: free ones]"
)
@click.argument("flags", nargs=-1, metavar="[-- FLAGS]")
@with_session
def cluster(
    session: Session, size: int, etcd: str | None, ports: str | None, flags: tuple[str, ...]
) -> int:
    """Start a cluster on this machine, and break it as you like.

    FLAGS are etcd's, for every member. The members and their data are gone at the end.
    """
    wants_json(session.out)  # or else refuse the format before anything starts
    if not 1 <= size <= MAX_SIZE:
        raise BadArguments(f"--size: 1 to {MAX_SIZE} members, not {size}")
    client_ports = _numbers(ports) if ports else []
    if len(client_ports) > size:
        raise BadArguments(f"--ports: {len(client_ports)} ports, but {size} member(s)")
    local = partial(
        LocalCluster, processes=True, partitions=True, own_groups=True, client_ports=client_ports
    )
    try:
        with server_code(), ended_by_signals(), local(*flags, size=size, binary=etcd) as members:
            return Console(Playground(members), session.out).run()
    except LocalMemberError as error:
        raise Failure(str(error)) from None


def _numbers(ports: str) -> list[int]:
    try:
        numbers = [int(each) for each in ports.split(",")]
    except ValueError:
        numbers = []
    if not numbers or len(set(numbers)) < len(numbers):
        raise BadArguments(f"--ports: different numbers with commas between them, not {ports!r}")
    return numbers


def is_another_command(line: str) -> bool:
    """Return whether a line is another command of pinwheel, such as ``put colour blue``."""
    first, *rest = line.split() or [""]
    if not first or (first in ORDERS and not (first == "help" and rest)):
        return False
    return any(name.startswith(first) for names in COMMANDS.values() for name in names)


@contextmanager
def _interruptible() -> Iterator[None]:
    """Let Ctrl-C end only the block, and not the cluster."""
    before = {each: signal.getsignal(each) for each in ENDING}
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        for number, handler in before.items():  # a command may have set others, too
            signal.signal(number, handler)


class Console:
    """Reads commands, and shows what comes of them."""

    def __init__(self, playground: Playground, out: Output) -> None:
        self._playground = playground
        self._out = out
        self._is_interactive = sys.stdin.isatty()
        self._has_input = False

    def run(self) -> int:
        """Do what is asked, until the end of the input; return the exit code."""
        self._greet()
        self._show(self._playground.settled())
        for each in self._lines():
            self._has_input = True
            line = each.lstrip().removeprefix("pinwheel ")  # as people paste it
            try:
                if is_another_command(line):
                    code = self._run_other(shlex.split(line))
                    if code and not self._is_interactive:
                        return code
                    continue
                order = understood(line, self._playground.members())
                if order.verb == "quit":
                    return 0
                self._obey(order)
            except (BadOrder, LocalMemberError, ValueError) as error:
                if not self._is_interactive:
                    raise Failure(f"{line.strip()}: {error}") from None
                stderr.error(str(error))
        if not self._has_input and not self._is_interactive:
            hint = "to keep it until Ctrl-C: echo wait | pinwheel cluster"
            stderr.notice(f"There were no commands, so the cluster has ended; {hint}")
        return 0

    def _greet(self) -> None:
        if self._out.form == "json":
            return
        self._out.line("The cluster runs. To reach it from another terminal:\n")
        self._out.line(f"  export ETCDCTL_ENDPOINTS={','.join(self._playground.endpoints)}")
        self._out.line("  export ETCD_PINWHEEL_ENDPOINTS=$ETCDCTL_ENDPOINTS  # for Python programs")
        self._out.line("  pinwheel put colour blue\n")
        if self._is_interactive:
            self._out.line("Or type here: put colour blue, kill leader, get colour, help.\n")

    def _lines(self) -> Iterator[str]:
        if not self._is_interactive:
            yield from input_lines()
            return
        self._complete_words()
        with suppress(EOFError):
            while True:
                yield input(_PROMPT)
        self._out.line()

    def _complete_words(self) -> None:
        """Give the prompt a history, cursor keys, and Tab to complete words."""
        try:
            import readline
        except ImportError:
            return

        def complete(_: str, number: int) -> str | None:
            found = completions(readline.get_line_buffer(), self._playground.names)
            return found[number] if number < len(found) else None

        readline.set_completer(complete)
        readline.parse_and_bind("tab: complete")

    def _run_other(self, words: list[str]) -> int:
        """Run another command of pinwheel against this cluster; Ctrl-C ends only that."""
        # With the scheme, because certificates in ETCDCTL_... would otherwise mean TLS
        endpoints = ",".join(f"http://{each}" for each in self._playground.endpoints)
        form = ["-w", "json"] if wants_json(self._out) else []
        with _interruptible():
            return run(["--endpoints", endpoints, *form, *words], "pinwheel")

    def _wait(self, seconds: float) -> None:
        """Do nothing. At a prompt Ctrl-C ends only this, in a script everything."""
        if not self._is_interactive:
            return time.sleep(seconds)
        try:
            with _interruptible():
                self._out.line("Ctrl-C ends the wait.")
                time.sleep(seconds)
        except KeyboardInterrupt:
            self._out.line()
        return None

    def _obey(self, order: Order) -> None:
        if order.verb == "help":
            return self._help()
        if order.verb == "wait":
            return self._wait(_FOR_EVER if order.seconds is None else order.seconds)
        if order.verb == "status":
            return self._show(self._playground.members())
        said = self._playground.carry_out(order)
        if said:
            self._out.line(said)
        if order.verb != "log":
            self._show(self._playground.settled())
        return None

    def _help(self) -> None:
        for verb, (arguments, text) in ORDERS.items():
            self._out.line(f"  {f'{verb} {arguments}':<20}{text}")
        self._out.line("\nMEMBER is a name, leader, follower, learner or all.")
        self._out.line("pinwheel's other commands work here, too: put colour blue")

    def _show(self, members: list[MemberView]) -> None:
        if self._out.form == "json":
            self._out.json({"members": [asdict(member) for member in members]})
            return
        self._out.table(HEADER, [member.row for member in members])
        self._out.line(summary(members))
