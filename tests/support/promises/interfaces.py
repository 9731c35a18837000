"""Public names outside Python signatures: extras, driver options and protobuf names."""

import tomllib
import warnings
from pathlib import Path
from typing import Any

import etcd_pinwheel

CHECKOUT = Path(etcd_pinwheel.__file__).parents[2]
"""The source tree of the imported package. While recording, it is the release's."""


def project_table() -> dict[str, Any]:
    """Return ``[project]`` from the imported package's pyproject.toml."""
    return tomllib.loads((CHECKOUT / "pyproject.toml").read_text("utf-8"))["project"]


def extras() -> list[str]:
    """Return the names that ``pip install 'etcd-pinwheel[...]'`` accepts."""
    return sorted(project_table()["optional-dependencies"])


class _LookupRecorder(dict[str, Any]):
    """An empty mapping that records the keys it is asked for."""

    def __init__(self) -> None:
        super().__init__()
        self.requested: set[str] = set()

    def __contains__(self, name: object) -> bool:
        self.requested.add(str(name))
        return False

    def get(self, name: str, default: Any = None) -> Any:
        self.requested.add(name)
        return default


def tooz_options() -> list[str]:
    """Return the options that the tooz driver accepts in a URL."""
    with warnings.catch_warnings(action="ignore"):  # tooz imports the deprecated eventlet
        from etcd_pinwheel.client.integrations.tooz.options import NAMES

    return sorted(NAMES)


def torchrun_options() -> list[str]:
    """Return the ``--rdzv-conf`` options that the torchrun driver reads.

    The driver ignores unknown options, so it has no list of the valid ones.
    """
    from etcd_pinwheel.client.integrations.torchrun.options import Options

    options = _LookupRecorder()
    Options.of("127.0.0.1:2379", options)
    return sorted(options.requested)


def etcdrpc_names() -> list[str]:
    """Return the messages, stubs and protoc module names in ``compat.etcd3.etcdrpc``."""
    from etcd_pinwheel.compat.etcd3 import etcdrpc

    return [name for name in dir(etcdrpc) if name[0].isupper() or "_pb2" in name]


NAME_LISTS = {
    "etcdrpc names": etcdrpc_names,
    "extras": extras,
    "tooz options": tooz_options,
    "torchrun options": torchrun_options,
}
"""The function that lists each kind of name. A later release may add names, but not remove any."""
