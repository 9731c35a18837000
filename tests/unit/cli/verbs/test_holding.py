"""The exit code of a command that holds a lock."""

from contextlib import contextmanager

from etcd_pinwheel.cli.verbs.holding import hold


def test_ctrl_c_during_the_release_keeps_the_exit_code_of_the_command():
    @contextmanager
    def lock():
        yield
        raise KeyboardInterrupt

    assert hold(None, lock(), lambda _: 130) == 130
