"""A rendezvous backend for PyTorch's torchrun: ``--rdzv-backend=etcd-pinwheel``.

torch loads this module in the middle of importing its rendezvous package, whichever backend is
selected. This module therefore imports neither torch nor the client. Only handler.py needs torch.

Key layout::

    <prefix>/jobs/<id>/state          the rendezvous state, as encoded by torch
    <prefix>/jobs/<id>/store/<key>    the key-value store shared by the agents
    <prefix>/once/                    exactly-once markers
"""

from collections.abc import Callable
from typing import Any

lazy from .handler import create_handler


def handler_factory() -> Callable[[Any], Any]:
    """Return the handler factory. torch calls this function through its entry point.

    Returns:
        A function that creates a ``RendezvousHandler`` from ``RendezvousParameters``.
    """
    return _create_handler


def _create_handler(parameters: Any) -> Any:
    return create_handler(parameters)
