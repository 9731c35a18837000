"""Compile and install what the selected tests need before the first test starts.

A build can take minutes with a cold cache. Inside a test, it would count against the timeout, run
once per worker, and take CPU time from the tests of the other workers.
"""

import pickle
import tempfile
import traceback
from pathlib import Path

import pytest

_BUILDERS = {}
_DIRECTORY = pytest.StashKey[Path]()


def prebuilt(builder):
    """Turn ``builder(directory)`` into a session fixture that is computed once for all workers.

    The builder gets an empty directory and returns a picklable value. If it skips or raises, only
    the tests that use the fixture skip or fail. ``request.getfixturevalue`` cannot trigger a build.
    """
    name = builder.__name__
    if _BUILDERS.setdefault(name, builder) is not builder:
        raise ValueError(f"another prebuilt fixture is already named {name}")

    @pytest.fixture(scope="session", name=name)
    def fixture(pytestconfig):
        outcome, value = pickle.loads(_result_file(pytestconfig, name).read_bytes())
        if outcome == "skipped":
            pytest.skip(value)
        if outcome == "failed":
            pytest.fail(f"cannot build {name}:\n{value}", pytrace=False)
        return value

    return fixture


def pytest_configure(config):
    if hasattr(config, "workerinput"):
        config.stash[_DIRECTORY] = Path(config.workerinput["builds"])
    else:
        directory = tempfile.TemporaryDirectory(prefix="pinwheel-builds-")
        config.add_cleanup(directory.cleanup)
        config.stash[_DIRECTORY] = Path(directory.name)


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node):
    node.workerinput["builds"] = str(node.config.stash[_DIRECTORY])


@pytest.hookimpl(tryfirst=True)  # xdist starts no test until every worker has passed this hook
def pytest_collection_finish(session):
    config = session.config
    is_first_worker = getattr(config, "workerinput", {}).get("workerid", "gw0") == "gw0"
    if config.option.collectonly or not is_first_worker:
        return
    needed = {name for item in session.items for name in item.fixturenames}
    for name in sorted(needed & _BUILDERS.keys()):
        result = _build(_BUILDERS[name], config.stash[_DIRECTORY] / name)
        _result_file(config, name).write_bytes(pickle.dumps(result))


def _build(builder, directory):
    directory.mkdir()
    try:
        return "built", builder(directory)
    except pytest.skip.Exception as skip:
        return "skipped", skip.msg
    except Exception, pytest.fail.Exception:
        return "failed", traceback.format_exc()


def _result_file(config, name):
    return config.stash[_DIRECTORY] / f"{name}.pickle"
