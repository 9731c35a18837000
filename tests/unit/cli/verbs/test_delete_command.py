"""``pinwheel del a b``, which deletes more than two keys."""

import io
import sys

import pytest


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.mark.parametrize(("words", "warns"), [((), True), (("--range",), False)])
def test_a_range_can_be_kept_at_a_terminal(pinwheel, monkeypatch, words, warns):
    monkeypatch.setattr("etcd_pinwheel.cli.verbs.delete.SECONDS_TO_CANCEL", 0)
    pinwheel("put", "ab", "1")
    monkeypatch.setattr(sys, "stderr", shown := Terminal())
    assert pinwheel("del", "a", "b", *words).out == "1\n"
    assert ('from "a" up to "b"' in shown.getvalue()) is warns


def test_a_script_does_not_wait(pinwheel):
    ended = pinwheel("del", "a", "b")
    assert (ended.code, ended.out, ended.err) == (0, "0\n", "")
