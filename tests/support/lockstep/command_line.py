"""The package's own command line beside the real etcdctl, on real etcds.

``pinwheel`` is called by the name ``etcdctl``. It runs in this process, because to start Python for
every command would take most of the time.
"""

from __future__ import annotations

import io
import re
import subprocess
import sys
from collections.abc import Callable, Sequence

from etcd_pinwheel.cli.program import ETCDCTL, run
from tests.support.real_etcds import CURRENT

from .etcdctl import ETCDCTL as BINARY
from .etcdctl import Ctl, masked_output, run_one, timeout_flags
from .pair import Disagreement
from .remote import Remote

RELEASE = CURRENT.version[:3]
"""Of the etcdctl to compare with, whose output ``pinwheel`` is asked for."""

_DURATION = re.compile(r"\b(?:[\d.]+(?:µs|ms)|\d+\.\d+s)\b")

_CLUSTER = re.compile(r'(?<=ETCD_INITIAL_CLUSTER=")[^"]+')
"""The members in the order of their ids, which are random."""
_EXCUSED = (
    (re.compile('"clientURLS"'), '"clientURLs"'),  # 3.5, with --hex
    (re.compile(r'("RaftIndex" : \d+\n)"RaftTerm" : \d+\n'), r"\1"),  # a second time, 3.5.1
    # The leader changes the cluster version on a timer
    (re.compile(r"(Downgrade (?:enable|cancel) success, cluster version )3\.\d"), r"\1OLD OR NEW"),
    (re.compile(r"(memberID:\d+) +"), r"\1 "),  # 3.7: one space or two, as each build decides
)
"""What is left to chance, and slips of etcdctl that nobody wants to have."""


def run_here(*words: str, stdin: str = "", name: str = ETCDCTL) -> subprocess.CompletedProcess[str]:
    """Run a command line in this process."""
    streams = sys.stdin, sys.stdout, sys.stderr
    sys.stdin = io.TextIOWrapper(io.BytesIO(stdin.encode()))
    sys.stdout, sys.stderr = io.TextIOWrapper(io.BytesIO()), io.TextIOWrapper(io.BytesIO())
    try:
        code = run(words, name)
        output = [_text_of(stream) for stream in (sys.stdout, sys.stderr)]
    finally:
        sys.stdin, sys.stdout, sys.stderr = streams
    return subprocess.CompletedProcess(words, code, *output)


def _text_of(stream: io.TextIOWrapper) -> str:
    stream.flush()
    return stream.buffer.getvalue().decode(errors="surrogateescape")


def run_pinwheel(
    side: Remote, *words: str, stdin: str = "", release: str = RELEASE
) -> subprocess.CompletedProcess[str]:
    """Run ``pinwheel`` against one server, with the output of a release of etcdctl."""
    flags = ("--endpoints", side.endpoint, "--output-version", release, *timeout_flags(words))
    return run_here(*flags, *words, stdin=stdin)


class Programs(Ctl):
    """Runs each command with both programs, and compares what they print and their exit codes."""

    def __call__(self, *words: str, stdin: str = "", errors: bool = False) -> str:
        """Run a command with each program on an etcd of its own; return the common output.

        ``errors``: compare the texts of errors, too.
        """
        return self.each(lambda _side: words, stdin=stdin, errors=errors)

    def each(
        self, words: Callable[[Remote], Sequence[str]], stdin: str = "", errors: bool = False
    ) -> str:
        """Run a command whose arguments depend on the server; return the common output."""
        one, other = self.pair.sides
        theirs = _shown(one, run_one(one, *words(one), stdin=stdin), errors)
        command = words(other)
        ours = _shown(other, run_pinwheel(other, *command, stdin=stdin), errors)
        if ours != theirs and "watch" in command and "--prev-kv" in command:
            # A busy etcd can omit prev_kv from a watch's first response, and etcdctl does not
            # notice. Only the expected output is read again; pinwheel's output stands.
            theirs = _shown(one, run_one(one, *words(one), stdin=stdin), errors)
        return _same(command, theirs, ours)

    def on_one(self, *words: str, release: str = RELEASE, binary: str = BINARY) -> str:
        """Run a command that changes nothing with both programs on one etcd; return the output.

        ``binary``: the etcdctl of another ``release``.
        """
        side = self.pair.etcd

        def told() -> str:
            return _shown(side, run_one(side, *words, binary=binary))

        theirs = told()
        while (ours := _shown(side, run_pinwheel(side, *words, release=release))) != theirs:
            if (now := told()) == theirs:
                return _same(words, theirs, ours)
            theirs = now  # etcd has committed in between, which changes its sizes
        return ours


def _same(words: Sequence[str], theirs: str, ours: str) -> str:
    if ours != theirs:
        told = f"{' '.join(words)}\n--- etcdctl\n{theirs}\n--- pinwheel\n{ours}"
        raise Disagreement(told.encode(errors="backslashreplace").decode(), [])
    return ours


def _shown(side: Remote, ended: subprocess.CompletedProcess[str], errors: bool = False) -> str:
    """Return what scripts read; etcdctl's help has its own words."""
    if not errors:
        ended.stderr = ""
    if ended.returncode:
        ended.stdout = ended.stdout.partition("NAME:")[0]
    text = masked_output(side, ended)
    for pattern, word in _EXCUSED:
        text = pattern.sub(word, text)
    text = _CLUSTER.sub(lambda found: ",".join(sorted(found[0].split(","))), text)
    text, found = _DURATION.subn("SOME", text)
    # A column of a table is as wide as the duration is long
    return re.sub("([ ─-])+", r"\1", text) if found else text
