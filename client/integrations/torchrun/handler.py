"""Adapters from :class:`Job` to torch's ``RendezvousBackend`` and ``Store`` interfaces."""

# pyright: reportMissingImports=false

import os
import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import Final

from torch.distributed import DistStoreError, Store
from torch.distributed.elastic.rendezvous import (
    RendezvousConnectionError,
    RendezvousHandler,
    RendezvousParameters,
    dynamic_rendezvous,
)

from ...errors import EtcdError
from ...keys import to_bytes
from ...sync.client import Client
from .job import Job
from .options import Options

NAME: Final = "etcd-pinwheel"
"""Must match the name of the entry point, because torch compares the two."""


def create_handler(parameters: RendezvousParameters) -> RendezvousHandler:
    """Create the rendezvous handler for one agent.

    Args:
        parameters: The endpoints, run ID and options from torchrun's ``--rdzv-*`` flags.

    Returns:
        torch's dynamic rendezvous handler, backed by etcd.

    Raises:
        ValueError: An option is invalid, or the run ID is empty.
    """
    options = Options.of(parameters.endpoint, parameters.config)
    etcd = Client(config=options.client)  # Connects on first use.
    job = Job(etcd, parameters.run_id, options)
    # Otherwise the first agent serves one TCPStore for all rounds and publishes its address only
    # once, so an agent that rejoins never learns the address.
    os.environ.setdefault("TORCH_DISABLE_SHARE_RDZV_TCP_STORE", "1")
    handler = dynamic_rendezvous.create_handler(JobStore(job), JobBackend(job), parameters)
    weakref.finalize(handler, etcd.close)  # torch does not notify a backend of shutdown.
    return handler


@contextmanager
def _translate_errors(kind: type[Exception]) -> Iterator[None]:
    """Re-raise client errors as the given torch error."""
    try:
        yield
    except EtcdError as error:
        raise kind(f"etcd: {error}") from error


class JobBackend(dynamic_rendezvous.RendezvousBackend):  # type: ignore[misc]
    """torch's ``RendezvousBackend`` interface, storing the rendezvous state in etcd."""

    def __init__(self, job: Job) -> None:
        self._job = job

    @property
    def name(self) -> str:
        return NAME

    @_translate_errors(RendezvousConnectionError)
    def get_state(self) -> tuple[bytes, int] | None:
        return self._job.get_state()

    @_translate_errors(RendezvousConnectionError)
    def set_state(self, state: bytes, token: int | None = None) -> tuple[bytes, int, bool] | None:
        present, was_set = self._job.set_state(state, token)
        return None if present is None else (present.encoded, present.token, was_set)


class JobStore(Store):  # type: ignore[misc]
    """torch's ``Store`` interface, used by agents to exchange ranks and as the exit barrier."""

    def __init__(self, job: Job) -> None:
        super().__init__()
        self._job = job

    @_translate_errors(DistStoreError)
    def set(self, key: str, value: str | bytes) -> None:
        self._job.set(key, to_bytes(value, "value"))

    @_translate_errors(DistStoreError)
    def get(self, key: str) -> bytes:
        return self._job.wait([key], _seconds(self.timeout))[0]

    @_translate_errors(DistStoreError)
    def wait(self, keys: list[str], timeout: timedelta | None = None) -> None:
        self._job.wait(keys, _seconds(self.timeout if timeout is None else timeout))

    @_translate_errors(DistStoreError)
    def check(self, keys: list[str]) -> bool:
        return self._job.has(keys)

    @_translate_errors(DistStoreError)
    def add(self, key: str, amount: int) -> int:
        return self._job.add(key, amount)

    @_translate_errors(DistStoreError)
    def append(self, key: str, value: str | bytes) -> None:
        self._job.append(key, to_bytes(value, "value"))

    @_translate_errors(DistStoreError)
    def compare_set(self, key: str, expected: str | bytes, desired: str | bytes) -> bytes:
        return self._job.compare_set(key, to_bytes(expected, "value"), to_bytes(desired, "value"))

    @_translate_errors(DistStoreError)
    def delete_key(self, key: str) -> bool:
        return self._job.delete(key)

    @_translate_errors(DistStoreError)
    def num_keys(self) -> int:
        return self._job.count()

    # torch's C++ code looks up these names when a PrefixStore forwards a call.
    deleteKey = delete_key  # noqa: N815
    getNumKeys = num_keys  # noqa: N815


def _seconds(timeout: timedelta) -> float | None:
    return timeout.total_seconds() or None  # In torch, zero means no timeout.
