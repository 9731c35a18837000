"""A rendezvous back end for PyTorch's torchrun: ``--rdzv-backend=etcd-pinwheel``.

torch loads this module whenever its rendezvous package is imported, whichever back end is used, and
while that package is still being imported. So this module imports neither torch nor the client.
Only handler.py needs torch. The keys::

    <prefix>/jobs/<id>/state          who takes part, as torch has encoded it
    <prefix>/jobs/<id>/store/<key>    what the agents tell each other
    <prefix>/once/                    the markers of exactly-once writes
"""

from collections.abc import Callable
from typing import Any


def handler_factory() -> Callable[[Any], Any]:
    """Return what makes a ``RendezvousHandler`` of ``RendezvousParameters``: the entry point."""
    return _create_handler


def _create_handler(parameters: Any) -> Any:
    from .handler import create_handler

    return create_handler(parameters)
