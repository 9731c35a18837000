"""A module that moved as a whole is still importable from its old path."""

import pickle
from importlib import import_module
from pkgutil import iter_modules

import pytest
from etcd_pinwheel.former_paths import MOVED_MODULES, MOVED_PACKAGES


@pytest.mark.parametrize(("old", "new"), MOVED_MODULES.items())
def test_the_old_path_is_an_alias_of_the_new_one(old: str, new: str) -> None:
    module = import_module(f"etcd_pinwheel.{old}")
    assert module is import_module(f"etcd_pinwheel.{new}")
    assert module.__spec__.name == f"etcd_pinwheel.{new}"


def test_the_load_generator_is_importable_from_the_cli() -> None:
    from etcd_pinwheel.cli.tools.failover.figures import Call
    from etcd_pinwheel.cli.tools.failover.open_loop import OpenLoop
    from etcd_pinwheel.loadgen import open_loop, stats

    from etcd_pinwheel.cli.tools.failover import figures

    assert (figures, Call, OpenLoop) == (stats, stats.Call, open_loop.OpenLoop)


def test_other_missing_modules_still_fail_to_import() -> None:
    with pytest.raises(ModuleNotFoundError):
        import_module("etcd_pinwheel.cli.tools.failover.stats")


@pytest.mark.parametrize(("old", "new"), MOVED_PACKAGES.items())
def test_the_modules_of_a_moved_package_are_aliases(old, new):
    package = import_module(f"etcd_pinwheel.{new}")
    names = [module.name for module in iter_modules(package.__path__)]
    assert names
    for name in names:
        if f"{old}.{name}" not in MOVED_MODULES:
            moved = import_module(f"etcd_pinwheel.{old}.{name}")
            assert moved is import_module(f"{package.__name__}.{name}")


@pytest.mark.parametrize(
    "path",
    [
        "environment.SimulationError",
        "nesting.TooDeep",
        "pem_files.PemError",
        "text_files.UndecodableText",
    ],
)
def test_an_exception_is_pickled_under_its_released_path(path):
    """Workers of two versions exchange errors, with their causes, during a rolling upgrade."""
    module, _, name = f"etcd_pinwheel.{path}".rpartition(".")
    kind = getattr(import_module(module), name)
    assert pickle.dumps(kind, 0).startswith(f"c{module}\n{name}\n".encode())
