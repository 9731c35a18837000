"""Shell completion scripts. Click runs bash to check its version."""

import pytest

from etcd_pinwheel.cli.program import run


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_completion_script_uses_the_program_name(shell, capfd):
    assert run(["completion", shell], "etcdctl") == 0
    assert f"_ETCDCTL_COMPLETE={shell}_complete" in capfd.readouterr().out
