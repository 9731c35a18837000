"""A module that moved as a whole is still importable from its old path."""

from __future__ import annotations

from importlib import import_module

import pytest

from etcd_pinwheel.former_paths import MOVED_MODULES


@pytest.mark.parametrize(("old", "new"), MOVED_MODULES.items())
def test_the_old_path_is_an_alias_of_the_new_one(old: str, new: str) -> None:
    module = import_module(f"etcd_pinwheel.{old}")
    assert module is import_module(f"etcd_pinwheel.{new}")
    assert module.__spec__.name == f"etcd_pinwheel.{new}"


def test_the_load_generator_is_importable_from_the_cli() -> None:
    from etcd_pinwheel.cli.tools.failover.figures import Call
    from etcd_pinwheel.cli.tools.failover.open_loop import OpenLoop

    from etcd_pinwheel.cli.tools.failover import figures
    from etcd_pinwheel.loadgen import open_loop, stats

    assert (figures, Call, OpenLoop) == (stats, stats.Call, open_loop.OpenLoop)


def test_other_missing_modules_still_fail_to_import() -> None:
    with pytest.raises(ModuleNotFoundError):
        import_module("etcd_pinwheel.cli.tools.failover.stats")
