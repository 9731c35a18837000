"""Without ``/proc``, as on macOS and the BSDs, ``ps`` finds the descendants."""

import subprocess

from etcd_pinwheel.cli.process_tree import descendants
from tests.support.waiting import eventually


def test_an_orphan_that_ps_has_listed_is_terminated(monkeypatch):
    monkeypatch.setattr(descendants, "has_procfs", lambda: False)
    monkeypatch.setattr(descendants, "_list_processes", descendants._run_ps)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(["sh", "-c", "sleep 100 & echo $!; read _"], **pipes) as shell:
        orphan = int(shell.stdout.readline())
        tree = descendants.Descendants(shell.pid, with_root=True)
        assert [each.pid for each in tree.find()] == [shell.pid, orphan]
        assert tree.find()[0].is_shell()
    (found,) = tree.find()
    assert found.pid == orphan
    found.terminate()
    eventually(lambda: not tree.find())
