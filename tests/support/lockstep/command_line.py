"""Differential testing of ``pinwheel`` against the real etcdctl, on real etcds.

``pinwheel`` is invoked as ``etcdctl``. It runs in the test process, because starting Python for
every command would dominate the run time.
"""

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
"""The release of the reference etcdctl, which ``pinwheel`` gets as ``--output-version``."""

_DURATION = re.compile(r"\b(?:[\d.]+(?:µs|ms)|\d+\.\d+s)\b")

_CLUSTER = re.compile(r'(?<=ETCD_INITIAL_CLUSTER=")[^"]+')
"""The member list, which is ordered by random IDs."""
_EXCUSED = (
    (re.compile('"clientURLS"'), '"clientURLs"'),  # 3.5, with --hex
    (re.compile(r'("RaftIndex" : \d+\n)"RaftTerm" : \d+\n'), r"\1"),  # printed twice by 3.5.1
    # The leader changes the cluster version on a timer
    (re.compile(r"(Downgrade (?:enable|cancel) success, cluster version )3\.\d"), r"\1OLD OR NEW"),
    (re.compile(r"(memberID:\d+) +"), r"\1 "),  # 3.7: one space or two, depending on the build
)
"""Nondeterministic output, and etcdctl quirks that ``pinwheel`` does not reproduce."""


def run_here(*words: str, stdin: str = "", name: str = ETCDCTL) -> subprocess.CompletedProcess[str]:
    """Run a command line in this process."""
    streams = sys.stdin, sys.stdout, sys.stderr
    sys.stdin = io.TextIOWrapper(io.BufferedReader(io.BytesIO(stdin.encode())))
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
    """Run ``pinwheel`` against one server, imitating the given etcdctl release."""
    flags = ("--endpoints", side.endpoint, "--output-version", release, *timeout_flags(words))
    return run_here(*flags, *words, stdin=stdin)


class Programs(Ctl):
    """Runner that executes each command with both programs and compares output and exit codes."""

    def __call__(self, *words: str, stdin: str = "", errors: bool = False) -> str:
        """Run a command with each program on a separate etcd, and return the common output.

        With ``errors``, stderr is compared too.
        """
        return self.each(lambda _side: words, stdin=stdin, errors=errors)

    def each(
        self, words: Callable[[Remote], Sequence[str]], stdin: str = "", errors: bool = False
    ) -> str:
        """Run a command whose arguments depend on the server; return the common output."""
        one, other = self.pair.sides
        theirs = _comparable(one, run_one(one, *words(one), stdin=stdin), errors)
        command = words(other)
        bundled = _comparable(other, run_pinwheel(other, *command, stdin=stdin), errors)
        if bundled != theirs and "watch" in command and "--prev-kv" in command:
            # A busy etcd can omit prev_kv from a watch's first response, and etcdctl does not
            # notice. Only the expected output is read again; pinwheel's output stands.
            theirs = _comparable(one, run_one(one, *words(one), stdin=stdin), errors)
        return _assert_same(command, theirs, bundled)

    def on_one(self, *words: str, release: str = RELEASE, binary: str = BINARY) -> str:
        """Run a read-only command with both programs on one etcd, and return the output.

        To compare with another ``release``, pass its etcdctl as ``binary``.
        """
        side = self.pair.etcd

        def run_etcdctl() -> str:
            return _comparable(side, run_one(side, *words, binary=binary))

        theirs = run_etcdctl()
        while (bundled := _comparable(side, run_pinwheel(side, *words, release=release))) != theirs:
            if (now := run_etcdctl()) == theirs:
                return _assert_same(words, theirs, bundled)
            theirs = now  # etcd has committed in between, which changes its sizes
        return bundled


def _assert_same(words: Sequence[str], theirs: str, bundled: str) -> str:
    if bundled != theirs:
        report = f"{' '.join(words)}\n--- etcdctl\n{theirs}\n--- pinwheel\n{bundled}"
        raise Disagreement(report.encode(errors="backslashreplace").decode(), [])
    return bundled


def _comparable(
    side: Remote, result: subprocess.CompletedProcess[str], errors: bool = False
) -> str:
    """Return the output to compare, with varying values masked and etcdctl's help removed."""
    if not errors:
        result.stderr = ""
    if result.returncode:
        result.stdout = result.stdout.partition("NAME:")[0]
    text = masked_output(side, result)
    for pattern, word in _EXCUSED:
        text = pattern.sub(word, text)
    text = _CLUSTER.sub(lambda found: ",".join(sorted(found[0].split(","))), text)
    text, found = _DURATION.subn("SOME", text)
    # A table's column width depends on the length of the duration
    return re.sub("([ ─-])+", r"\1", text) if found else text
