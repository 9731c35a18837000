"""The progress of long work is shown on terminals, and nowhere else."""

import io

from etcd_pinwheel.cli.output.progress import Progress, bar


class Terminal(io.StringIO):
    def isatty(self):
        return True


def test_on_a_terminal(monkeypatch):
    monkeypatch.setattr("sys.stderr", terminal := Terminal())
    times = iter([0.0, 0.0, 0.05, 1.0, 1.0])
    with Progress(lambda: next(times)) as progress:
        progress.update(0.5, "half")
        progress.update(0.6, "too soon to be read")
        progress.update(None, "unknown")
    assert terminal.getvalue().split("\r\x1b[K") == ["", f"{bar(0.5)} half", "unknown", ""]


def test_in_a_pipe(capsys):
    with Progress() as progress:
        progress.update(0.5, "half")
    assert capsys.readouterr() == ("", "")


def test_bars():
    assert bar(0.5) == "[===============               ]  50%"
    assert bar(7) == f"[{'=' * 30}] 100%"
