"""The safety delay of ``pinwheel del a b``, which deletes a range instead of two keys."""

import io
import sys

import pytest


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.mark.parametrize(("words", "warns"), [((), True), (("--range",), False)])
def test_range_delete_warns_in_a_terminal(pinwheel, monkeypatch, words, warns):
    monkeypatch.setattr("etcd_pinwheel.cli.verbs.delete.CANCEL_DELAY_SECONDS", 0)
    pinwheel("put", "ab", "1")
    monkeypatch.setattr(sys, "stderr", stderr := Terminal())
    assert pinwheel("del", "a", "b", *words).out == "1\n"
    assert ('from "a" up to "b"' in stderr.getvalue()) is warns


def test_range_delete_does_not_warn_in_a_script(pinwheel):
    result = pinwheel("del", "a", "b")
    assert (result.code, result.out, result.err) == (0, "0\n", "")
