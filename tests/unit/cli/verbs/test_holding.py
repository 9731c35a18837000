"""The exit code of a command that holds a lock."""

from types import SimpleNamespace

import pytest

from etcd_pinwheel import ClaimLost
from etcd_pinwheel.cli.exits import Failure
from etcd_pinwheel.cli.verbs import holding
from etcd_pinwheel.cli.verbs.holding import Outcome, hold
from etcd_pinwheel.client.lease.renewal import LossReason


class Lock:
    """A lock whose holder is interrupted while it waits, and whose release may raise."""

    key = b"door/1"

    def __init__(self, release_error=None):
        self._release_error = release_error
        self.lost = SimpleNamespace(reason=None, wait=self._interrupt)

    def _interrupt(self):
        raise KeyboardInterrupt

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if self._release_error and kind is None:
            raise self._release_error


def test_ctrl_c_during_the_release_keeps_the_exit_code_of_the_command():
    assert hold(None, Lock(KeyboardInterrupt), lambda _: Outcome(3, None, None)) == 3


@pytest.mark.parametrize(("code", "expected"), [(0, 1), (3, 3)])
@pytest.mark.parametrize(
    ("loss", "release_error"),
    [
        (LossReason.UNANSWERED, None),  # the key is intact, but the command was told to stop
        (LossReason.EXPIRED, KeyboardInterrupt),
        (None, ClaimLost(Lock.key, "deleted")),
    ],
)
def test_a_lost_lock_is_an_error(loss, release_error, code, expected):
    with pytest.raises(Failure, match=f"door/1 was lost: {loss or 'deleted'}") as raised:
        hold(None, Lock(release_error), lambda _: Outcome(code, None, loss))
    assert raised.value.exit_code == expected


def test_ctrl_c_does_not_hide_the_loss_of_a_lock_without_a_command(monkeypatch):
    monkeypatch.setattr(holding, "show", lambda *_: None)
    assert hold(None, Lock()) == 0
    with pytest.raises(Failure, match="was lost: expired"):
        hold(None, Lock(ClaimLost(Lock.key, "expired")))
